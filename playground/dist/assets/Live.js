import{Bt as e,En as t,It as n,Mt as r,Nt as i,On as a,Ot as S,Pr as D,St as c,Tn as l,Vt as T,br as x,kr as f,mr as p,yr as m}from"./app.js";import{C,F,G as _,X as v,Y as y,Z as b,d,o,rt as h,u,w,z}from"./Query.js";import{s}from"./read.js";var O=(e,t)=>e.map(e=>`${t}${e}`).join(`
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
`,M=f(`live.operation`),N=p(void 0),P=p(``),g=p(sessionStorage.getItem(M)),I={current:void 0};function L(e){g.value=e,sessionStorage.setItem(M,e)}function R(){let t=i.value.find(e=>e.name===P.value)??i.value[0];return n.value?r(z,{}):e.value?t?r(E,{collection:t}):r(F,{}):r(`p`,{class:`pad muted`,children:T.value||`Loading`})}function E({collection:n}){let[a,c]=m(N.value?`Messages`:`Operation`),T=g.value??j(n,i.value)??k(n),f=e=>{if(!I.current)return;e&&function(e){let t=e=>I.current?v(I.current,e):L(e),n=I.current?.state.doc.toString()??``;t(e),n.trim()===``||B(n)||S(`Your subscription was replaced.`,{name:`Undo`,act:()=>t(n),applies:()=>g.value===e})}(e);let{doc:t,selection:n}=I.current.state;(function(e,t){let{kind:n,name:r}=d(e,t);return n===`subscription`?(N.value?.stop(),N.value=new u({query:e,operationName:r}),N.value.start(),!0):(S(`This page runs subscriptions. Begin the operation with "subscription", or run it on the Query page.`),!1)})(t.toString(),n.main.head)&&c(`Messages`)};(function(e){x(()=>{let n=n=>{if(!document.querySelector(`dialog[open]`)){if(t(n,l.run.key))e();else if(t(n,l.cancel.key))N.value?.stop();else return;n.preventDefault(),n.stopPropagation()}};return addEventListener(`keydown`,n,!0),()=>removeEventListener(`keydown`,n,!0)},[])})(f),x(()=>{I.current&&e.value&&w(I.current,e.value)},[e.value]);let p=(e,t)=>{c(`Operation`),setTimeout(()=>I.current&&b(I.current,y(I.current,e,t)))},F=r(D,{children:[r(V,{collection:n,text:T,start:f}),r(`div`,{class:`grow`,children:r(_,{label:`Subscription`,doc:T,language:C({schema:e.value}),onChange:L,view:I})})]}),z=N.value?r(o,{feed:N.value,onPlace:p}):r(`div`,{class:`empty`,children:[r(`h2`,{children:`No subscription yet`}),r(`p`,{children:`Start one, then change a record on the Data page or from your app. It keeps running while other pages are open.`})]}),s=[{name:`Operation`,width:innerWidth<1280?400:460,content:F},{name:`Messages`,content:z}];return r(`div`,{class:`page`,children:[r(`h1`,{class:`unseen`,children:`Live`}),r(h,{id:`live`,panes:s,shown:a,onShow:c})]})}var B=e=>i.value.some(t=>e===k(t)||e===j(t,i.value));function V({collection:e,text:t,start:n}){let S=j(e,i.value),D=e=>{let t=N.value?.latest.value&&!N.value.log.value;P.value=e.name,n(!t&&j(e,i.value)||k(e))};return r(`div`,{class:`bar wraps`,children:[r(`select`,{"aria-label":`Collection`,value:e.name,onChange:t=>D(i.value[t.currentTarget.selectedIndex]??e),children:i.value.map(e=>r(`option`,{children:e.name},e.name))}),r(`button`,{type:`button`,class:`plain live-sample`,"aria-pressed":t===S,disabled:!S,title:S?void 0:`A change stream needs a rule that allows SUBSCRIBE.`,onClick:()=>n(S),children:`Changes`}),r(`button`,{type:`button`,class:`plain live-sample`,"aria-pressed":t===k(e),onClick:()=>n(k(e)),children:`Live query`}),r(`span`,{class:`grow`}),r(`button`,{type:`button`,class:`run`,onClick:()=>n(),children:[N.value?.isActive?`Restart`:`Start`,` `,r(`kbd`,{class:`optional`,children:a(l.run.key)})]})]})}export{R as default};