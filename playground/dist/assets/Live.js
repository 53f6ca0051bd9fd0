import{Bt as e,En as t,It as n,Mt as r,Nt as i,On as a,Ot as o,Pr as y,St as c,Tn as l,Vt as u,br as S,kr as f,mr as p,yr as m}from"./app.js";import{B,I,K as _,Q as v,T,X as b,Z as x,d,h,it as E,s,w}from"./Query.js";import{s as D}from"./read.js";var O=(e,t)=>e.map(e=>`${t}${e}`).join(`
`),k=e=>`subscription {
  ${e.plural}(first: 50${e.orders.includes(`id`)?`, orderBy: [{ id: DESC }]`:``}) {
    nodes {
${O(c(e),`      `)}
    }
  }
}
`,A=({fields:e},t)=>e.filter(e=>e.kind===`reference`).map(({name:e,type:n})=>`${e} { ${[`id`,D(t.find(e=>e.name===n))].join(` `).trim()} }`),j=(e,t)=>e.changes&&`subscription {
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
`,M=f(`live.operation`),N=p(void 0),P=p(``),F=p(sessionStorage.getItem(M)),g={current:void 0};function L(e){F.value=e,sessionStorage.setItem(M,e)}function R(){let t=i.value.find(e=>e.name===P.value)??i.value[0];return n.value?r(B,{}):e.value?t?r(z,{collection:t}):r(I,{}):r(`p`,{class:`pad muted`,children:u.value||`Loading`})}function z({collection:n}){let[a,c]=m(N.value?`Messages`:`Operation`),u=F.value??j(n,i.value)??k(n),f=e=>{if(!g.current)return;e&&function(e){let t=e=>g.current?x(g.current,e):L(e),n=g.current?.state.doc.toString()??``;t(e),n.trim()===``||C(n)||o(`Your subscription was replaced.`,{name:`Undo`,act:()=>t(n),applies:()=>F.value===e})}(e);let{doc:t,selection:n}=g.current.state;(function(e,t){let{kind:n,name:r}=h(e,t);return n===`subscription`?(N.value?.stop(),N.value=new d({query:e,operationName:r}),N.value.start(),!0):(o(`This page runs subscriptions. Begin the operation with "subscription", or run it on the Query page.`),!1)})(t.toString(),n.main.head)&&c(`Messages`)};(function(e){S(()=>{let n=n=>{if(!document.querySelector(`dialog[open]`)){if(t(n,l.run.key))e();else if(t(n,l.cancel.key))N.value?.stop();else return;n.preventDefault(),n.stopPropagation()}};return addEventListener(`keydown`,n,!0),()=>removeEventListener(`keydown`,n,!0)},[])})(f),S(()=>{g.current&&e.value&&T(g.current,e.value)},[e.value]);let p=(e,t)=>{c(`Operation`),setTimeout(()=>g.current&&v(g.current,b(g.current,e,t)))},B=r(y,{children:[r(V,{collection:n,text:u,start:f}),r(`div`,{class:`grow`,children:r(_,{label:`Subscription`,doc:u,language:w({schema:e.value}),onChange:L,view:g})})]}),I=N.value?r(s,{feed:N.value,onPlace:p}):r(`div`,{class:`empty`,children:[r(`h2`,{children:`No subscription yet`}),r(`p`,{children:`Start one, then change a record on the Data page or from your app. It keeps running while other pages are open.`})]}),D=[{name:`Operation`,width:innerWidth<1280?400:460,content:B},{name:`Messages`,content:I}];return r(`div`,{class:`page`,children:[r(`h1`,{class:`unseen`,children:`Live`}),r(E,{id:`live`,panes:D,shown:a,onShow:c})]})}var C=e=>i.value.some(t=>e===k(t)||e===j(t,i.value));function V({collection:e,text:t,start:n}){let o=j(e,i.value),y=e=>{let t=N.value?.latest.value&&!N.value.log.value;P.value=e.name,n(!t&&j(e,i.value)||k(e))};return r(`div`,{class:`bar wraps`,children:[r(`select`,{"aria-label":`Collection`,value:e.name,onChange:t=>y(i.value[t.currentTarget.selectedIndex]??e),children:i.value.map(e=>r(`option`,{children:e.name},e.name))}),r(`button`,{type:`button`,class:`plain live-sample`,"aria-pressed":t===o,disabled:!o,title:o?void 0:`A change stream needs a rule that allows SUBSCRIBE.`,onClick:()=>n(o),children:`Changes`}),r(`button`,{type:`button`,class:`plain live-sample`,"aria-pressed":t===k(e),onClick:()=>n(k(e)),children:`Live query`}),r(`span`,{class:`grow`}),r(`button`,{type:`button`,class:`run`,onClick:()=>n(),children:[N.value?.isActive?`Restart`:`Start`,` `,r(`kbd`,{class:`optional`,children:a(l.run.key)})]})]})}export{R as default};