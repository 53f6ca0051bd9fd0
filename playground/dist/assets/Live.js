import{At as e,Cn as t,Cr as n,Dt as r,En as i,Or as a,Pt as T,Rt as O,hr as c,jt as l,lr as E,mr as h,wn as f,xt as p,zt as m}from"./app.js";import{C,G as g,J as _,P,R,W as b,X as x,Y as S,d,nt as D,o,u,w}from"./Query.js";import{s}from"./read.js";var k=(e,t)=>e.map(e=>`${t}${e}`).join(`
`),A=e=>`subscription {
  ${e.plural}(first: 50${e.orders.includes(`id`)?`, orderBy: [{ id: DESC }]`:``}) {
    nodes {
${k(p(e),`      `)}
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
${k([...p(e),...j(e,t)],`  `)}
}
`,N=n(`live.operation`),v=E(void 0),F=E(``);function I(){let t=l.value.find(e=>e.name===F.value)??l.value[0];return T.value?e(R,{}):O.value?t?e(L,{collection:t}):e(P,{}):e(`p`,{class:`pad muted`,children:m.value||`Loading`})}function L({collection:n}){let i=g(),[T,E]=h(v.value?`Messages`:`Operation`),[p,m]=h(()=>sessionStorage.getItem(N)??M(n,l.value)??A(n)),P=e=>{if(!i.current)return;e&&S(i.current,e);let{doc:t,selection:n}=i.current.state;(function(e,t){let{kind:n,name:i}=d(e,t);return n===`subscription`?(v.value?.stop(),v.value=new u({query:e,operationName:i}),v.value.start(),!0):(r(`This page runs subscriptions. Begin the operation with "subscription", or run it on the Query page.`),!1)})(t.toString(),n.main.head)&&E(`Messages`)};(function(e){c(()=>{let n=n=>{if(!document.querySelector(`dialog[open]`)){if(f(n,t.run.key))e();else if(f(n,t.cancel.key))v.value?.stop();else return;n.preventDefault(),n.stopPropagation()}};return addEventListener(`keydown`,n,!0),()=>removeEventListener(`keydown`,n,!0)},[])})(P),c(()=>{i.current&&O.value&&w(i.current,O.value)},[O.value]);let R=(e,t)=>{E(`Operation`),setTimeout(()=>i.current&&x(i.current,_(i.current,e,t)))},s=e(a,{children:[e(y,{collection:n,text:p,start:P}),e(`div`,{class:`grow`,children:e(b,{label:`Subscription`,doc:p,language:C({schema:O.value}),onChange:e=>{m(e),sessionStorage.setItem(N,e)},view:i})})]}),k=v.value?e(o,{feed:v.value,onPlace:R}):e(`div`,{class:`empty`,children:[e(`h2`,{children:`No subscription yet`}),e(`p`,{children:`Start one, then change a record on the Data page or from your app. It keeps running while other pages are open.`})]}),j=[{name:`Operation`,width:innerWidth<1280?400:460,content:s},{name:`Messages`,content:k}];return e(`div`,{class:`page`,children:[e(`h1`,{class:`unseen`,children:`Live`}),e(D,{id:`live`,panes:j,shown:T,onShow:E})]})}function y({collection:n,text:r,start:a}){let T=M(n,l.value),O=e=>{let t=v.value?.latest.value&&!v.value.log.value;F.value=e.name,a(!t&&M(e,l.value)||A(e))};return e(`div`,{class:`bar wraps`,children:[e(`select`,{"aria-label":`Collection`,value:n.name,onChange:e=>O(l.value[e.currentTarget.selectedIndex]??n),children:l.value.map(t=>e(`option`,{children:t.name},t.name))}),e(`button`,{type:`button`,class:`plain live-sample`,"aria-pressed":r===T,disabled:!T,title:T?void 0:`A change stream needs a rule that allows SUBSCRIBE.`,onClick:()=>a(T),children:`Changes`}),e(`button`,{type:`button`,class:`plain live-sample`,"aria-pressed":r===A(n),onClick:()=>a(A(n)),children:`Live query`}),e(`span`,{class:`grow`}),e(`button`,{type:`button`,class:`run`,onClick:()=>a(),children:[v.value?.isActive?`Restart`:`Start`,` `,e(`kbd`,{class:`optional`,children:i(t.run.key)})]})]})}export{I as default};