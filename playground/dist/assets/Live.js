import{Bt as e,Dr as t,En as n,It as r,Mr as i,Mt as a,Nt as E,On as D,Ot as c,St as l,Tn as T,Vt as S,_r as f,fr as p,vr as m}from"./app.js";import{C,J as g,P,R,W as y,X as b,Y as x,d,nt as h,o,u,w}from"./Query.js";import{s}from"./read.js";var O=(e,t)=>e.map(e=>`${t}${e}`).join(`
`),k=e=>`subscription {
  ${e.plural}(first: 50${e.orders.includes(`id`)?`, orderBy: [{ id: DESC }]`:``}) {
    nodes {
${O(l(e),`      `)}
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
${O([...l(e),...A(e,t)],`  `)}
}
`,M=t(`live.operation`),N=p(void 0),_=p(``),F=p(sessionStorage.getItem(M)),I={current:void 0};function L(e){F.value=e,sessionStorage.setItem(M,e)}function v(){let t=E.value.find(e=>e.name===_.value)??E.value[0];return r.value?a(R,{}):e.value?t?a(z,{collection:t}):a(P,{}):a(`p`,{class:`pad muted`,children:S.value||`Loading`})}function z({collection:t}){let[r,D]=f(N.value?`Messages`:`Operation`),l=F.value??j(t,E.value)??k(t),S=e=>{if(!I.current)return;e&&function(e){let t=e=>I.current?x(I.current,e):L(e),n=I.current?.state.doc.toString()??``;t(e),n.trim()===``||B(n)||c(`Your subscription was replaced.`,{name:`Undo`,act:()=>t(n),applies:()=>F.value===e})}(e);let{doc:t,selection:n}=I.current.state;(function(e,t){let{kind:n,name:r}=d(e,t);return n===`subscription`?(N.value?.stop(),N.value=new u({query:e,operationName:r}),N.value.start(),!0):(c(`This page runs subscriptions. Begin the operation with "subscription", or run it on the Query page.`),!1)})(t.toString(),n.main.head)&&D(`Messages`)};(function(e){m(()=>{let t=t=>{if(!document.querySelector(`dialog[open]`)){if(n(t,T.run.key))e();else if(n(t,T.cancel.key))N.value?.stop();else return;t.preventDefault(),t.stopPropagation()}};return addEventListener(`keydown`,t,!0),()=>removeEventListener(`keydown`,t,!0)},[])})(S),m(()=>{I.current&&e.value&&w(I.current,e.value)},[e.value]);let p=(e,t)=>{D(`Operation`),setTimeout(()=>I.current&&b(I.current,g(I.current,e,t)))},P=a(i,{children:[a(V,{collection:t,text:l,start:S}),a(`div`,{class:`grow`,children:a(y,{label:`Subscription`,doc:l,language:C({schema:e.value}),onChange:L,view:I})})]}),R=N.value?a(o,{feed:N.value,onPlace:p}):a(`div`,{class:`empty`,children:[a(`h2`,{children:`No subscription yet`}),a(`p`,{children:`Start one, then change a record on the Data page or from your app. It keeps running while other pages are open.`})]}),s=[{name:`Operation`,width:innerWidth<1280?400:460,content:P},{name:`Messages`,content:R}];return a(`div`,{class:`page`,children:[a(`h1`,{class:`unseen`,children:`Live`}),a(h,{id:`live`,panes:s,shown:r,onShow:D})]})}var B=e=>E.value.some(t=>e===k(t)||e===j(t,E.value));function V({collection:e,text:t,start:n}){let r=j(e,E.value),i=e=>{let t=N.value?.latest.value&&!N.value.log.value;_.value=e.name,n(!t&&j(e,E.value)||k(e))};return a(`div`,{class:`bar wraps`,children:[a(`select`,{"aria-label":`Collection`,value:e.name,onChange:t=>i(E.value[t.currentTarget.selectedIndex]??e),children:E.value.map(e=>a(`option`,{children:e.name},e.name))}),a(`button`,{type:`button`,class:`plain live-sample`,"aria-pressed":t===r,disabled:!r,title:r?void 0:`A change stream needs a rule that allows SUBSCRIBE.`,onClick:()=>n(r),children:`Changes`}),a(`button`,{type:`button`,class:`plain live-sample`,"aria-pressed":t===k(e),onClick:()=>n(k(e)),children:`Live query`}),a(`span`,{class:`grow`}),a(`button`,{type:`button`,class:`run`,onClick:()=>n(),children:[N.value?.isActive?`Restart`:`Start`,` `,a(`kbd`,{class:`optional`,children:D(T.run.key)})]})]})}export{v as default};