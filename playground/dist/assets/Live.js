import{L as e,Mt as t,Nt as n,Ot as r,Rn as i,Tt as a,Un as o,Zn as s,dn as c,fn as l,ft as u,mn as d,nr as f,yt as p,zn as m}from"./app.js";import{C as h,Ct as g,Pt as _,St as v,ct as y,d as b,ft as x,o as S,u as C,vt as w,w as T,xt as E,yt as D}from"./Query.js";import{o as O}from"./read.js";var k=(e,t)=>e.map(e=>`${t}${e}`).join(`
`),A=e=>`subscription {
  ${e.plural}(first: 50${e.orders.includes(`id`)?`, orderBy: [{ id: DESC }]`:``}) {
    nodes {
${k(u(e),`      `)}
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
${k([...u(e),...j(e,t)],`  `)}
}
`,N=s(`live.operation`),P=i(void 0),F=i(``);function I(){let e=a.value.find(e=>e.name===F.value)??a.value[0];return r.value?p(x,{}):t.value?e?p(L,{collection:e}):p(y,{}):p(`p`,{class:`pad muted`,children:n.value||`Loading`})}function L({collection:e}){let n=D(),[r,i]=o(P.value?`Messages`:`Operation`),[s,c]=o(()=>sessionStorage.getItem(N)??M(e,a.value)??A(e)),l=e=>{if(!n.current)return;e&&v(n.current,e);let{doc:t,selection:r}=n.current.state;R(t.toString(),r.main.head)&&i(`Messages`)};B(l),m(()=>{n.current&&t.value&&T(n.current,t.value)},[t.value]);let u=(e,t)=>{i(`Operation`),setTimeout(()=>n.current&&g(n.current,E(n.current,e,t)))},d=p(f,{children:[p(z,{collection:e,text:s,start:l}),p(`div`,{class:`grow`,children:p(w,{label:`Subscription`,doc:s,language:h({schema:t.value}),onChange:e=>{c(e),sessionStorage.setItem(N,e)},view:n})})]}),y=P.value?p(S,{feed:P.value,onPlace:u}):p(`div`,{class:`empty`,children:[p(`h2`,{children:`No subscription yet`}),p(`p`,{children:`Start one, then change a record on the Data page or from your app. It keeps running while other pages are open.`})]}),b=[{name:`Operation`,width:innerWidth<1280?400:460,content:d},{name:`Messages`,content:y}];return p(`div`,{class:`page`,children:[p(`h1`,{class:`unseen`,children:`Live`}),p(_,{id:`live`,panes:b,shown:r,onShow:i})]})}function R(t,n){let{kind:r,name:i}=b(t,n);return r===`subscription`?(P.value?.stop(),P.value=new C({query:t,operationName:i}),P.value.start(),!0):(e(`This page runs subscriptions. Begin the operation with "subscription", or run it on the Query page.`),!1)}function z({collection:e,text:t,start:n}){let r=M(e,a.value),i=e=>{let t=P.value?.latest.value&&!P.value.log.value;F.value=e.name,n(!t&&M(e,a.value)||A(e))};return p(`div`,{class:`bar wraps`,children:[p(`select`,{"aria-label":`Collection`,value:e.name,onChange:t=>i(a.value[t.currentTarget.selectedIndex]??e),children:a.value.map(e=>p(`option`,{children:e.name},e.name))}),p(`button`,{type:`button`,class:`plain live-sample`,"aria-pressed":t===r,disabled:!r,title:r?void 0:`A change stream needs a rule that allows SUBSCRIBE.`,onClick:()=>n(r),children:`Changes`}),p(`button`,{type:`button`,class:`plain live-sample`,"aria-pressed":t===A(e),onClick:()=>n(A(e)),children:`Live query`}),p(`span`,{class:`grow`}),p(`button`,{type:`button`,class:`run`,onClick:()=>n(),children:[P.value?.isActive?`Restart`:`Start`,` `,p(`kbd`,{class:`optional`,children:d(c.run.key)})]})]})}function B(e){m(()=>{let t=t=>{if(!document.querySelector(`dialog[open]`)){if(l(t,c.run.key))e();else if(l(t,c.cancel.key))P.value?.stop();else return;t.preventDefault(),t.stopPropagation()}};return addEventListener(`keydown`,t,!0),()=>removeEventListener(`keydown`,t,!0)},[])}export{I as default};