import{Cn as e,It as t,Lt as n,Mt as r,Ot as i,Tt as a,bn as T,cr as O,gr as c,kt as l,nr as E,sr as h,xn as f,xr as p,yt as m}from"./app.js";import{C,G as g,J as _,P,R,W as b,X as x,Y as S,d,nt as D,o,u,w}from"./Query.js";import{s}from"./read.js";var k=(e,t)=>e.map(e=>`${t}${e}`).join(`
`),A=e=>`subscription {
  ${e.plural}(first: 50${e.orders.includes(`id`)?`, orderBy: [{ id: DESC }]`:``}) {
    nodes {
${k(m(e),`      `)}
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
${k([...m(e),...j(e,t)],`  `)}
}
`,N=c(`live.operation`),v=E(void 0),F=E(``);function I(){let e=l.value.find(e=>e.name===F.value)??l.value[0];return r.value?i(R,{}):t.value?e?i(L,{collection:e}):i(P,{}):i(`p`,{class:`pad muted`,children:n.value||`Loading`})}function L({collection:e}){let n=g(),[r,c]=h(v.value?`Messages`:`Operation`),[E,m]=h(()=>sessionStorage.getItem(N)??M(e,l.value)??A(e)),P=e=>{if(!n.current)return;e&&S(n.current,e);let{doc:t,selection:r}=n.current.state;(function(e,t){let{kind:n,name:r}=d(e,t);return n===`subscription`?(v.value?.stop(),v.value=new u({query:e,operationName:r}),v.value.start(),!0):(a(`This page runs subscriptions. Begin the operation with "subscription", or run it on the Query page.`),!1)})(t.toString(),r.main.head)&&c(`Messages`)};(function(e){O(()=>{let t=t=>{if(!document.querySelector(`dialog[open]`)){if(f(t,T.run.key))e();else if(f(t,T.cancel.key))v.value?.stop();else return;t.preventDefault(),t.stopPropagation()}};return addEventListener(`keydown`,t,!0),()=>removeEventListener(`keydown`,t,!0)},[])})(P),O(()=>{n.current&&t.value&&w(n.current,t.value)},[t.value]);let R=(e,t)=>{c(`Operation`),setTimeout(()=>n.current&&x(n.current,_(n.current,e,t)))},s=i(p,{children:[i(y,{collection:e,text:E,start:P}),i(`div`,{class:`grow`,children:i(b,{label:`Subscription`,doc:E,language:C({schema:t.value}),onChange:e=>{m(e),sessionStorage.setItem(N,e)},view:n})})]}),k=v.value?i(o,{feed:v.value,onPlace:R}):i(`div`,{class:`empty`,children:[i(`h2`,{children:`No subscription yet`}),i(`p`,{children:`Start one, then change a record on the Data page or from your app. It keeps running while other pages are open.`})]}),j=[{name:`Operation`,width:innerWidth<1280?400:460,content:s},{name:`Messages`,content:k}];return i(`div`,{class:`page`,children:[i(`h1`,{class:`unseen`,children:`Live`}),i(D,{id:`live`,panes:j,shown:r,onShow:c})]})}function y({collection:t,text:n,start:r}){let a=M(t,l.value),O=e=>{let t=v.value?.latest.value&&!v.value.log.value;F.value=e.name,r(!t&&M(e,l.value)||A(e))};return i(`div`,{class:`bar wraps`,children:[i(`select`,{"aria-label":`Collection`,value:t.name,onChange:e=>O(l.value[e.currentTarget.selectedIndex]??t),children:l.value.map(e=>i(`option`,{children:e.name},e.name))}),i(`button`,{type:`button`,class:`plain live-sample`,"aria-pressed":n===a,disabled:!a,title:a?void 0:`A change stream needs a rule that allows SUBSCRIBE.`,onClick:()=>r(a),children:`Changes`}),i(`button`,{type:`button`,class:`plain live-sample`,"aria-pressed":n===A(t),onClick:()=>r(A(t)),children:`Live query`}),i(`span`,{class:`grow`}),i(`button`,{type:`button`,class:`run`,onClick:()=>r(),children:[v.value?.isActive?`Restart`:`Start`,` `,i(`kbd`,{class:`optional`,children:e(T.run.key)})]})]})}export{I as default};