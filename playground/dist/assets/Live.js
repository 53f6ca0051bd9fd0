import{Bt as e,En as t,Er as n,It as r,Mt as i,Nt as a,On as E,Ot as D,St as c,Tn as l,Vt as T,_r as S,dr as f,gr as p,jr as m}from"./app.js";import{C,J as g,P,R,W as y,X as b,Y as x,d,nt as h,o,u,w}from"./Query.js";import{s}from"./read.js";var O=(e,t)=>e.map(e=>`${t}${e}`).join(`
`),k=e=>`subscription {
  ${e.plural}(first: 50${e.orders.includes(`id`)?`, orderBy: [{ id: DESC }]`:``}) {
    nodes {
${O(c(e),`      `)}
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
${O([...c(e),...A(e,t)],`  `)}
}
`,M=n(`live.operation`),N=f(void 0),_=f(``),F=f(sessionStorage.getItem(M)),I={current:void 0};function L(e){F.value=e,sessionStorage.setItem(M,e)}function v(){let t=a.value.find(e=>e.name===_.value)??a.value[0];return r.value?i(R,{}):e.value?t?i(z,{collection:t}):i(P,{}):i(`p`,{class:`pad muted`,children:T.value||`Loading`})}function z({collection:n}){let[r,E]=p(N.value?`Messages`:`Operation`),c=F.value??j(n,a.value)??k(n),T=e=>{if(!I.current)return;e&&function(e){let t=e=>I.current?x(I.current,e):L(e),n=I.current?.state.doc.toString()??``;t(e),n.trim()===``||B(n)||D(`Your subscription was replaced.`,{name:`Undo`,act:()=>t(n),applies:()=>F.value===e})}(e);let{doc:t,selection:n}=I.current.state;(function(e,t){let{kind:n,name:r}=d(e,t);return n===`subscription`?(N.value?.stop(),N.value=new u({query:e,operationName:r}),N.value.start(),!0):(D(`This page runs subscriptions. Begin the operation with "subscription", or run it on the Query page.`),!1)})(t.toString(),n.main.head)&&E(`Messages`)};(function(e){S(()=>{let n=n=>{if(!document.querySelector(`dialog[open]`)){if(t(n,l.run.key))e();else if(t(n,l.cancel.key))N.value?.stop();else return;n.preventDefault(),n.stopPropagation()}};return addEventListener(`keydown`,n,!0),()=>removeEventListener(`keydown`,n,!0)},[])})(T),S(()=>{I.current&&e.value&&w(I.current,e.value)},[e.value]);let f=(e,t)=>{E(`Operation`),setTimeout(()=>I.current&&b(I.current,g(I.current,e,t)))},P=i(m,{children:[i(V,{collection:n,text:c,start:T}),i(`div`,{class:`grow`,children:i(y,{label:`Subscription`,doc:c,language:C({schema:e.value}),onChange:L,view:I})})]}),R=N.value?i(o,{feed:N.value,onPlace:f}):i(`div`,{class:`empty`,children:[i(`h2`,{children:`No subscription yet`}),i(`p`,{children:`Start one, then change a record on the Data page or from your app. It keeps running while other pages are open.`})]}),s=[{name:`Operation`,width:innerWidth<1280?400:460,content:P},{name:`Messages`,content:R}];return i(`div`,{class:`page`,children:[i(`h1`,{class:`unseen`,children:`Live`}),i(h,{id:`live`,panes:s,shown:r,onShow:E})]})}var B=e=>a.value.some(t=>e===k(t)||e===j(t,a.value));function V({collection:e,text:t,start:n}){let r=j(e,a.value),D=e=>{let t=N.value?.latest.value&&!N.value.log.value;_.value=e.name,n(!t&&j(e,a.value)||k(e))};return i(`div`,{class:`bar wraps`,children:[i(`select`,{"aria-label":`Collection`,value:e.name,onChange:t=>D(a.value[t.currentTarget.selectedIndex]??e),children:a.value.map(e=>i(`option`,{children:e.name},e.name))}),i(`button`,{type:`button`,class:`plain live-sample`,"aria-pressed":t===r,disabled:!r,title:r?void 0:`A change stream needs a rule that allows SUBSCRIBE.`,onClick:()=>n(r),children:`Changes`}),i(`button`,{type:`button`,class:`plain live-sample`,"aria-pressed":t===k(e),onClick:()=>n(k(e)),children:`Live query`}),i(`span`,{class:`grow`}),i(`button`,{type:`button`,class:`run`,onClick:()=>n(),children:[N.value?.isActive?`Restart`:`Start`,` `,i(`kbd`,{class:`optional`,children:E(l.run.key)})]})]})}export{v as default};