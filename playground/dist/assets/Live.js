import{Ar as e,Bt as t,Dn as n,Dt as r,Ft as i,Mt as a,Tn as E,Tr as D,gr as c,hr as l,jt as T,ur as S,wn as f,xt as p,zt as m}from"./app.js";import{C,J as g,P,R,W as y,X as b,Y as x,d,nt as h,o,u,w}from"./Query.js";import{s}from"./read.js";var O=(e,t)=>e.map(e=>`${t}${e}`).join(`
`),k=e=>`subscription {
  ${e.plural}(first: 50${e.orders.includes(`id`)?`, orderBy: [{ id: DESC }]`:``}) {
    nodes {
${O(p(e),`      `)}
    }
  }
}
`,A=({fields:e},t)=>e.filter(e=>e.kind===`reference`).map(({name:e,type:n})=>`${e} { ${[`id`,s(t.find(e=>e.name===n))].join(` `).trim()} }`),j=(e,t)=>e.changes&&`subscription {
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
${O([...p(e),...A(e,t)],`  `)}
}
`,M=D(`live.operation`),N=S(void 0),_=S(``),F=S(sessionStorage.getItem(M)),I={current:void 0};function L(e){F.value=e,sessionStorage.setItem(M,e)}function v(){let e=a.value.find(e=>e.name===_.value)??a.value[0];return i.value?T(R,{}):m.value?e?T(z,{collection:e}):T(P,{}):T(`p`,{class:`pad muted`,children:t.value||`Loading`})}function z({collection:t}){let[n,i]=l(N.value?`Messages`:`Operation`),D=F.value??j(t,a.value)??k(t),S=e=>{if(!I.current)return;e&&function(e){let t=e=>I.current?x(I.current,e):L(e),n=I.current?.state.doc.toString()??``;t(e),n.trim()===``||B(n)||r(`Your subscription was replaced.`,{name:`Undo`,act:()=>t(n),applies:()=>F.value===e})}(e);let{doc:t,selection:n}=I.current.state;(function(e,t){let{kind:n,name:i}=d(e,t);return n===`subscription`?(N.value?.stop(),N.value=new u({query:e,operationName:i}),N.value.start(),!0):(r(`This page runs subscriptions. Begin the operation with "subscription", or run it on the Query page.`),!1)})(t.toString(),n.main.head)&&i(`Messages`)};(function(e){c(()=>{let t=t=>{if(!document.querySelector(`dialog[open]`)){if(E(t,f.run.key))e();else if(E(t,f.cancel.key))N.value?.stop();else return;t.preventDefault(),t.stopPropagation()}};return addEventListener(`keydown`,t,!0),()=>removeEventListener(`keydown`,t,!0)},[])})(S),c(()=>{I.current&&m.value&&w(I.current,m.value)},[m.value]);let p=(e,t)=>{i(`Operation`),setTimeout(()=>I.current&&b(I.current,g(I.current,e,t)))},P=T(e,{children:[T(V,{collection:t,text:D,start:S}),T(`div`,{class:`grow`,children:T(y,{label:`Subscription`,doc:D,language:C({schema:m.value}),onChange:L,view:I})})]}),R=N.value?T(o,{feed:N.value,onPlace:p}):T(`div`,{class:`empty`,children:[T(`h2`,{children:`No subscription yet`}),T(`p`,{children:`Start one, then change a record on the Data page or from your app. It keeps running while other pages are open.`})]}),s=[{name:`Operation`,width:innerWidth<1280?400:460,content:P},{name:`Messages`,content:R}];return T(`div`,{class:`page`,children:[T(`h1`,{class:`unseen`,children:`Live`}),T(h,{id:`live`,panes:s,shown:n,onShow:i})]})}var B=e=>a.value.some(t=>e===k(t)||e===j(t,a.value));function V({collection:e,text:t,start:r}){let i=j(e,a.value),E=e=>{let t=N.value?.latest.value&&!N.value.log.value;_.value=e.name,r(!t&&j(e,a.value)||k(e))};return T(`div`,{class:`bar wraps`,children:[T(`select`,{"aria-label":`Collection`,value:e.name,onChange:t=>E(a.value[t.currentTarget.selectedIndex]??e),children:a.value.map(e=>T(`option`,{children:e.name},e.name))}),T(`button`,{type:`button`,class:`plain live-sample`,"aria-pressed":t===i,disabled:!i,title:i?void 0:`A change stream needs a rule that allows SUBSCRIBE.`,onClick:()=>r(i),children:`Changes`}),T(`button`,{type:`button`,class:`plain live-sample`,"aria-pressed":t===k(e),onClick:()=>r(k(e)),children:`Live query`}),T(`span`,{class:`grow`}),T(`button`,{type:`button`,class:`run`,onClick:()=>r(),children:[N.value?.isActive?`Restart`:`Start`,` `,T(`kbd`,{class:`optional`,children:n(f.run.key)})]})]})}export{v as default};