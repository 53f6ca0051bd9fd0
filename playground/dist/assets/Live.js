import{Et as e,Nt as t,Pt as n,Qn as r,St as i,Tt as a,_n as D,_r as O,fr as c,gn as l,gt as E,ir as g,kt as f,rr as p,yn as m}from"./app.js";import{$ as h,C,H as _,J as v,Q as y,R,Y as x,Z as S,d,o,ot as T,u,w}from"./Query.js";import{s}from"./read.js";var k=(e,t)=>e.map(e=>`${t}${e}`).join(`
`),A=e=>`subscription {
  ${e.plural}(first: 50${e.orders.includes(`id`)?`, orderBy: [{ id: DESC }]`:``}) {
    nodes {
${k(E(e),`      `)}
    }
  }
}
`,j=({fields:e},t)=>e.filter(e=>e.kind===`reference`).map(({name:e,type:n})=>`${e} { ${[`id`,s(t.find(e=>e.name===n))].join(` `).trim()} }`),M=(e,t)=>e.changes&&`subscription {
  ${e.changes.field} {
    kind
    id
    changedFields
    changedLinks
    commit { version time }
    ${e.changes.record} { ...Fields }
    previous { ...Fields }
  }
}

fragment Fields on ${e.name} {
${k([...E(e),...j(e,t)],`  `)}
}
`,N=c(`live.operation`),P=r(void 0),F=r(``);function I(){let r=e.value.find(e=>e.name===F.value)??e.value[0];return f.value?a(_,{}):t.value?r?a(L,{collection:r}):a(R,{}):a(`p`,{class:`pad muted`,children:n.value||`Loading`})}function L({collection:n}){let r=x(),[c,E]=p(P.value?`Messages`:`Operation`),[f,m]=p(()=>sessionStorage.getItem(N)??M(n,e.value)??A(n)),_=e=>{if(!r.current)return;e&&y(r.current,e);let{doc:t,selection:n}=r.current.state;(function(e,t){let{kind:n,name:r}=d(e,t);return n===`subscription`?(P.value?.stop(),P.value=new u({query:e,operationName:r}),P.value.start(),!0):(i(`This page runs subscriptions. Begin the operation with "subscription", or run it on the Query page.`),!1)})(t.toString(),n.main.head)&&E(`Messages`)};(function(e){g(()=>{let t=t=>{if(!document.querySelector(`dialog[open]`)){if(D(t,l.run.key))e();else if(D(t,l.cancel.key))P.value?.stop();else return;t.preventDefault(),t.stopPropagation()}};return addEventListener(`keydown`,t,!0),()=>removeEventListener(`keydown`,t,!0)},[])})(_),g(()=>{r.current&&t.value&&w(r.current,t.value)},[t.value]);let R=(e,t)=>{E(`Operation`),setTimeout(()=>r.current&&h(r.current,S(r.current,e,t)))},s=a(O,{children:[a(b,{collection:n,text:f,start:_}),a(`div`,{class:`grow`,children:a(v,{label:`Subscription`,doc:f,language:C({schema:t.value}),onChange:e=>{m(e),sessionStorage.setItem(N,e)},view:r})})]}),k=P.value?a(o,{feed:P.value,onPlace:R}):a(`div`,{class:`empty`,children:[a(`h2`,{children:`No subscription yet`}),a(`p`,{children:`Start one, then change a record on the Data page or from your app. It keeps running while other pages are open.`})]}),j=[{name:`Operation`,width:innerWidth<1280?400:460,content:s},{name:`Messages`,content:k}];return a(`div`,{class:`page`,children:[a(`h1`,{class:`unseen`,children:`Live`}),a(T,{id:`live`,panes:j,shown:c,onShow:E})]})}function b({collection:t,text:n,start:r}){let i=M(t,e.value),D=t=>{let n=P.value?.latest.value&&!P.value.log.value;F.value=t.name,r(!n&&M(t,e.value)||A(t))};return a(`div`,{class:`bar wraps`,children:[a(`select`,{"aria-label":`Collection`,value:t.name,onChange:n=>D(e.value[n.currentTarget.selectedIndex]??t),children:e.value.map(e=>a(`option`,{children:e.name},e.name))}),a(`button`,{type:`button`,class:`plain live-sample`,"aria-pressed":n===i,disabled:!i,title:i?void 0:`A change stream needs a rule that allows SUBSCRIBE.`,onClick:()=>r(i),children:`Changes`}),a(`button`,{type:`button`,class:`plain live-sample`,"aria-pressed":n===A(t),onClick:()=>r(A(t)),children:`Live query`}),a(`span`,{class:`grow`}),a(`button`,{type:`button`,class:`run`,onClick:()=>r(),children:[P.value?.isActive?`Restart`:`Start`,` `,a(`kbd`,{class:`optional`,children:m(l.run.key)})]})]})}export{I as default};