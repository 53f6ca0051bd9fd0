import{Bn as e,Gn as t,L as n,Mt as r,Nt as i,Ot as a,Tt as o,Vn as s,ar as c,er as l,ft as u,gn as d,mn as f,pn as p,yt as m}from"./app.js";import{$ as h,C as g,H as _,J as v,Q as y,R as b,Y as x,Z as S,at as C,d as w,o as T,u as E,w as D}from"./Query.js";import{s as O}from"./read.js";var k=(e,t)=>e.map(e=>`${t}${e}`).join(`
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
    changedLinks
    commit { version time }
    ${e.changes.record} { ...Fields }
    previous { ...Fields }
  }
}

fragment Fields on ${e.name} {
${k([...u(e),...j(e,t)],`  `)}
}
`,N=l(`live.operation`),P=e(void 0),F=e(``);function I(){let e=o.value.find(e=>e.name===F.value)??o.value[0];return a.value?m(_,{}):r.value?e?m(L,{collection:e}):m(b,{}):m(`p`,{class:`pad muted`,children:i.value||`Loading`})}function L({collection:e}){let n=x(),[i,a]=t(P.value?`Messages`:`Operation`),[l,u]=t(()=>sessionStorage.getItem(N)??M(e,o.value)??A(e)),d=e=>{if(!n.current)return;e&&y(n.current,e);let{doc:t,selection:r}=n.current.state;R(t.toString(),r.main.head)&&a(`Messages`)};B(d),s(()=>{n.current&&r.value&&D(n.current,r.value)},[r.value]);let f=(e,t)=>{a(`Operation`),setTimeout(()=>n.current&&h(n.current,S(n.current,e,t)))},p=m(c,{children:[m(z,{collection:e,text:l,start:d}),m(`div`,{class:`grow`,children:m(v,{label:`Subscription`,doc:l,language:g({schema:r.value}),onChange:e=>{u(e),sessionStorage.setItem(N,e)},view:n})})]}),_=P.value?m(T,{feed:P.value,onPlace:f}):m(`div`,{class:`empty`,children:[m(`h2`,{children:`No subscription yet`}),m(`p`,{children:`Start one, then change a record on the Data page or from your app. It keeps running while other pages are open.`})]}),b=[{name:`Operation`,width:innerWidth<1280?400:460,content:p},{name:`Messages`,content:_}];return m(`div`,{class:`page`,children:[m(`h1`,{class:`unseen`,children:`Live`}),m(C,{id:`live`,panes:b,shown:i,onShow:a})]})}function R(e,t){let{kind:r,name:i}=w(e,t);return r===`subscription`?(P.value?.stop(),P.value=new E({query:e,operationName:i}),P.value.start(),!0):(n(`This page runs subscriptions. Begin the operation with "subscription", or run it on the Query page.`),!1)}function z({collection:e,text:t,start:n}){let r=M(e,o.value),i=e=>{let t=P.value?.latest.value&&!P.value.log.value;F.value=e.name,n(!t&&M(e,o.value)||A(e))};return m(`div`,{class:`bar wraps`,children:[m(`select`,{"aria-label":`Collection`,value:e.name,onChange:t=>i(o.value[t.currentTarget.selectedIndex]??e),children:o.value.map(e=>m(`option`,{children:e.name},e.name))}),m(`button`,{type:`button`,class:`plain live-sample`,"aria-pressed":t===r,disabled:!r,title:r?void 0:`A change stream needs a rule that allows SUBSCRIBE.`,onClick:()=>n(r),children:`Changes`}),m(`button`,{type:`button`,class:`plain live-sample`,"aria-pressed":t===A(e),onClick:()=>n(A(e)),children:`Live query`}),m(`span`,{class:`grow`}),m(`button`,{type:`button`,class:`run`,onClick:()=>n(),children:[P.value?.isActive?`Restart`:`Start`,` `,m(`kbd`,{class:`optional`,children:d(p.run.key)})]})]})}function B(e){s(()=>{let t=t=>{if(!document.querySelector(`dialog[open]`)){if(f(t,p.run.key))e();else if(f(t,p.cancel.key))P.value?.stop();else return;t.preventDefault(),t.stopPropagation()}};return addEventListener(`keydown`,t,!0),()=>removeEventListener(`keydown`,t,!0)},[])}export{I as default};