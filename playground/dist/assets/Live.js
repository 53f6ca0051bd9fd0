import{$n as e,Et as t,Nt as n,Pt as r,St as i,Tt as a,_n as T,ar as O,bn as c,gt as l,ir as E,kt as h,pr as f,vn as p,vr as m}from"./app.js";import{C,G as g,J as _,P,R,W as b,X as x,Y as S,d,nt as D,o,u,w}from"./Query.js";import{s}from"./read.js";var k=(e,t)=>e.map(e=>`${t}${e}`).join(`
`),A=e=>`subscription {
  ${e.plural}(first: 50${e.orders.includes(`id`)?`, orderBy: [{ id: DESC }]`:``}) {
    nodes {
${k(l(e),`      `)}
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
${k([...l(e),...j(e,t)],`  `)}
}
`,N=f(`live.operation`),v=e(void 0),F=e(``);function I(){let e=t.value.find(e=>e.name===F.value)??t.value[0];return h.value?a(R,{}):n.value?e?a(L,{collection:e}):a(P,{}):a(`p`,{class:`pad muted`,children:r.value||`Loading`})}function L({collection:e}){let r=g(),[c,l]=E(v.value?`Messages`:`Operation`),[h,f]=E(()=>sessionStorage.getItem(N)??M(e,t.value)??A(e)),P=e=>{if(!r.current)return;e&&S(r.current,e);let{doc:t,selection:n}=r.current.state;(function(e,t){let{kind:n,name:r}=d(e,t);return n===`subscription`?(v.value?.stop(),v.value=new u({query:e,operationName:r}),v.value.start(),!0):(i(`This page runs subscriptions. Begin the operation with "subscription", or run it on the Query page.`),!1)})(t.toString(),n.main.head)&&l(`Messages`)};(function(e){O(()=>{let t=t=>{if(!document.querySelector(`dialog[open]`)){if(p(t,T.run.key))e();else if(p(t,T.cancel.key))v.value?.stop();else return;t.preventDefault(),t.stopPropagation()}};return addEventListener(`keydown`,t,!0),()=>removeEventListener(`keydown`,t,!0)},[])})(P),O(()=>{r.current&&n.value&&w(r.current,n.value)},[n.value]);let R=(e,t)=>{l(`Operation`),setTimeout(()=>r.current&&x(r.current,_(r.current,e,t)))},s=a(m,{children:[a(y,{collection:e,text:h,start:P}),a(`div`,{class:`grow`,children:a(b,{label:`Subscription`,doc:h,language:C({schema:n.value}),onChange:e=>{f(e),sessionStorage.setItem(N,e)},view:r})})]}),k=v.value?a(o,{feed:v.value,onPlace:R}):a(`div`,{class:`empty`,children:[a(`h2`,{children:`No subscription yet`}),a(`p`,{children:`Start one, then change a record on the Data page or from your app. It keeps running while other pages are open.`})]}),j=[{name:`Operation`,width:innerWidth<1280?400:460,content:s},{name:`Messages`,content:k}];return a(`div`,{class:`page`,children:[a(`h1`,{class:`unseen`,children:`Live`}),a(D,{id:`live`,panes:j,shown:c,onShow:l})]})}function y({collection:e,text:n,start:r}){let i=M(e,t.value),O=e=>{let n=v.value?.latest.value&&!v.value.log.value;F.value=e.name,r(!n&&M(e,t.value)||A(e))};return a(`div`,{class:`bar wraps`,children:[a(`select`,{"aria-label":`Collection`,value:e.name,onChange:n=>O(t.value[n.currentTarget.selectedIndex]??e),children:t.value.map(e=>a(`option`,{children:e.name},e.name))}),a(`button`,{type:`button`,class:`plain live-sample`,"aria-pressed":n===i,disabled:!i,title:i?void 0:`A change stream needs a rule that allows SUBSCRIBE.`,onClick:()=>r(i),children:`Changes`}),a(`button`,{type:`button`,class:`plain live-sample`,"aria-pressed":n===A(e),onClick:()=>r(A(e)),children:`Live query`}),a(`span`,{class:`grow`}),a(`button`,{type:`button`,class:`run`,onClick:()=>r(),children:[v.value?.isActive?`Restart`:`Start`,` `,a(`kbd`,{class:`optional`,children:c(T.run.key)})]})]})}export{I as default};