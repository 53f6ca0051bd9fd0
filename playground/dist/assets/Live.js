import{At as e,Ct as t,Dt as n,Et as r,Ft as i,Pt as a,_t as T,ar as O,er as c,mr as l,or as E,vn as h,xn as f,yn as p,yr as m}from"./app.js";import{C,G as g,J as _,P,R,W as b,X as x,Y as S,d,nt as D,o,u,w}from"./Query.js";import{s}from"./read.js";var k=(e,t)=>e.map(e=>`${t}${e}`).join(`
`),A=e=>`subscription {
  ${e.plural}(first: 50${e.orders.includes(`id`)?`, orderBy: [{ id: DESC }]`:``}) {
    nodes {
${k(T(e),`      `)}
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
${k([...T(e),...j(e,t)],`  `)}
}
`,N=l(`live.operation`),v=c(void 0),F=c(``);function I(){let t=n.value.find(e=>e.name===F.value)??n.value[0];return e.value?r(R,{}):a.value?t?r(L,{collection:t}):r(P,{}):r(`p`,{class:`pad muted`,children:i.value||`Loading`})}function L({collection:e}){let i=g(),[T,c]=O(v.value?`Messages`:`Operation`),[l,f]=O(()=>sessionStorage.getItem(N)??M(e,n.value)??A(e)),P=e=>{if(!i.current)return;e&&S(i.current,e);let{doc:n,selection:r}=i.current.state;(function(e,n){let{kind:r,name:i}=d(e,n);return r===`subscription`?(v.value?.stop(),v.value=new u({query:e,operationName:i}),v.value.start(),!0):(t(`This page runs subscriptions. Begin the operation with "subscription", or run it on the Query page.`),!1)})(n.toString(),r.main.head)&&c(`Messages`)};(function(e){E(()=>{let t=t=>{if(!document.querySelector(`dialog[open]`)){if(p(t,h.run.key))e();else if(p(t,h.cancel.key))v.value?.stop();else return;t.preventDefault(),t.stopPropagation()}};return addEventListener(`keydown`,t,!0),()=>removeEventListener(`keydown`,t,!0)},[])})(P),E(()=>{i.current&&a.value&&w(i.current,a.value)},[a.value]);let R=(e,t)=>{c(`Operation`),setTimeout(()=>i.current&&x(i.current,_(i.current,e,t)))},s=r(m,{children:[r(y,{collection:e,text:l,start:P}),r(`div`,{class:`grow`,children:r(b,{label:`Subscription`,doc:l,language:C({schema:a.value}),onChange:e=>{f(e),sessionStorage.setItem(N,e)},view:i})})]}),k=v.value?r(o,{feed:v.value,onPlace:R}):r(`div`,{class:`empty`,children:[r(`h2`,{children:`No subscription yet`}),r(`p`,{children:`Start one, then change a record on the Data page or from your app. It keeps running while other pages are open.`})]}),j=[{name:`Operation`,width:innerWidth<1280?400:460,content:s},{name:`Messages`,content:k}];return r(`div`,{class:`page`,children:[r(`h1`,{class:`unseen`,children:`Live`}),r(D,{id:`live`,panes:j,shown:T,onShow:c})]})}function y({collection:e,text:t,start:i}){let a=M(e,n.value),T=e=>{let t=v.value?.latest.value&&!v.value.log.value;F.value=e.name,i(!t&&M(e,n.value)||A(e))};return r(`div`,{class:`bar wraps`,children:[r(`select`,{"aria-label":`Collection`,value:e.name,onChange:t=>T(n.value[t.currentTarget.selectedIndex]??e),children:n.value.map(e=>r(`option`,{children:e.name},e.name))}),r(`button`,{type:`button`,class:`plain live-sample`,"aria-pressed":t===a,disabled:!a,title:a?void 0:`A change stream needs a rule that allows SUBSCRIBE.`,onClick:()=>i(a),children:`Changes`}),r(`button`,{type:`button`,class:`plain live-sample`,"aria-pressed":t===A(e),onClick:()=>i(A(e)),children:`Live query`}),r(`span`,{class:`grow`}),r(`button`,{type:`button`,class:`run`,onClick:()=>i(),children:[v.value?.isActive?`Restart`:`Start`,` `,r(`kbd`,{class:`optional`,children:f(h.run.key)})]})]})}export{I as default};