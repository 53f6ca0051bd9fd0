import{$n as e,Bn as t,L as n,Mt as r,Nt as i,Ot as a,Tt as o,Wn as s,fn as c,ft as l,hn as u,ir as d,pn as f,yt as p,zn as m}from"./app.js";import{C as h,Ct as g,Pt as _,St as v,ct as y,d as b,ft as x,o as S,u as C,vt as w,w as T,xt as E,yt as D}from"./Query.js";import{o as O}from"./read.js";var k=(e,t)=>e.map(e=>`${t}${e}`).join(`
`),A=e=>`subscription {
  ${e.plural}(first: 50${e.orders.includes(`id`)?`, orderBy: [{ id: DESC }]`:``}) {
    nodes {
${k(l(e),`      `)}
    }
  }
}
`,j=({fields:e},t)=>e.filter(e=>e.kind===`reference`).map(({name:e,type:n})=>`${e} { ${[`id`,O(t.find(e=>e.name===n))].join(` `).trim()} }`),M=(e,t)=>e.changes&&`subscription {
  ${e.changes.field} {
    kind
    id
    changedFields
    commit { version time }
    ${e.changes.record} { ...Fields }
    previous { ...Fields }
  }
}

fragment Fields on ${e.name} {
${k([...l(e),...j(e,t)],`  `)}
}
`,N=e(`live.operation`),P=m(void 0),F=m(``);function I(){let e=o.value.find(e=>e.name===F.value)??o.value[0];return a.value?p(x,{}):r.value?e?p(L,{collection:e}):p(y,{}):p(`p`,{class:`pad muted`,children:i.value||`Loading`})}function L({collection:e}){let n=D(),[i,a]=s(P.value?`Messages`:`Operation`),[c,l]=s(()=>sessionStorage.getItem(N)??M(e,o.value)??A(e)),u=e=>{if(!n.current)return;e&&v(n.current,e);let{doc:t,selection:r}=n.current.state;R(t.toString(),r.main.head)&&a(`Messages`)};B(u),t(()=>{n.current&&r.value&&T(n.current,r.value)},[r.value]);let f=(e,t)=>{a(`Operation`),setTimeout(()=>n.current&&g(n.current,E(n.current,e,t)))},m=p(d,{children:[p(z,{collection:e,text:c,start:u}),p(`div`,{class:`grow`,children:p(w,{label:`Subscription`,doc:c,language:h({schema:r.value}),onChange:e=>{l(e),sessionStorage.setItem(N,e)},view:n})})]}),y=P.value?p(S,{feed:P.value,onPlace:f}):p(`div`,{class:`empty`,children:[p(`h2`,{children:`No subscription yet`}),p(`p`,{children:`Start one, then change a record on the Data page or from your app. It keeps running while other pages are open.`})]}),b=[{name:`Operation`,width:innerWidth<1280?400:460,content:m},{name:`Messages`,content:y}];return p(`div`,{class:`page`,children:[p(`h1`,{class:`unseen`,children:`Live`}),p(_,{id:`live`,panes:b,shown:i,onShow:a})]})}function R(e,t){let{kind:r,name:i}=b(e,t);return r===`subscription`?(P.value?.stop(),P.value=new C({query:e,operationName:i}),P.value.start(),!0):(n(`This page runs subscriptions. Begin the operation with "subscription", or run it on the Query page.`),!1)}function z({collection:e,text:t,start:n}){let r=M(e,o.value),i=e=>{let t=P.value?.latest.value&&!P.value.log.value;F.value=e.name,n(!t&&M(e,o.value)||A(e))};return p(`div`,{class:`bar wraps`,children:[p(`select`,{"aria-label":`Collection`,value:e.name,onChange:t=>i(o.value[t.currentTarget.selectedIndex]??e),children:o.value.map(e=>p(`option`,{children:e.name},e.name))}),p(`button`,{type:`button`,class:`plain live-sample`,"aria-pressed":t===r,disabled:!r,title:r?void 0:`A change stream needs a rule that allows SUBSCRIBE.`,onClick:()=>n(r),children:`Changes`}),p(`button`,{type:`button`,class:`plain live-sample`,"aria-pressed":t===A(e),onClick:()=>n(A(e)),children:`Live query`}),p(`span`,{class:`grow`}),p(`button`,{type:`button`,class:`run`,onClick:()=>n(),children:[P.value?.isActive?`Restart`:`Start`,` `,p(`kbd`,{class:`optional`,children:u(c.run.key)})]})]})}function B(e){t(()=>{let t=t=>{if(!document.querySelector(`dialog[open]`)){if(f(t,c.run.key))e();else if(f(t,c.cancel.key))P.value?.stop();else return;t.preventDefault(),t.stopPropagation()}};return addEventListener(`keydown`,t,!0),()=>removeEventListener(`keydown`,t,!0)},[])}export{I as default};