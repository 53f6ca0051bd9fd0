import{Pt as e,Qn as t,Rt as n,Sn as r,St as i,Tt as a,Zn as o,dr as s,gr as c,gt as l,jt as u,nr as d,wn as f,xn as p,zt as m}from"./app.js";import{$ as h,C as g,H as _,J as v,Q as y,R as b,Y as x,Z as S,at as C,d as w,o as T,u as E,w as D}from"./Query.js";import{s as O}from"./read.js";var k=(e,t)=>e.map(e=>`${t}${e}`).join(`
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
    changedLinks
    commit { version time }
    ${e.changes.record} { ...Fields }
    previous { ...Fields }
  }
}

fragment Fields on ${e.name} {
${k([...l(e),...j(e,t)],`  `)}
}
`,N=s(`live.operation`),P=o(void 0),F=o(``);function I(){let t=u.value.find(e=>e.name===F.value)??u.value[0];return e.value?a(_,{}):n.value?t?a(L,{collection:t}):a(b,{}):a(`p`,{class:`pad muted`,children:m.value||`Loading`})}function L({collection:e}){let r=x(),[i,o]=d(P.value?`Messages`:`Operation`),[s,l]=d(()=>sessionStorage.getItem(N)??M(e,u.value)??A(e)),f=e=>{if(!r.current)return;e&&y(r.current,e);let{doc:t,selection:n}=r.current.state;R(t.toString(),n.main.head)&&o(`Messages`)};B(f),t(()=>{r.current&&n.value&&D(r.current,n.value)},[n.value]);let p=(e,t)=>{o(`Operation`),setTimeout(()=>r.current&&h(r.current,S(r.current,e,t)))},m=a(c,{children:[a(z,{collection:e,text:s,start:f}),a(`div`,{class:`grow`,children:a(v,{label:`Subscription`,doc:s,language:g({schema:n.value}),onChange:e=>{l(e),sessionStorage.setItem(N,e)},view:r})})]}),_=P.value?a(T,{feed:P.value,onPlace:p}):a(`div`,{class:`empty`,children:[a(`h2`,{children:`No subscription yet`}),a(`p`,{children:`Start one, then change a record on the Data page or from your app. It keeps running while other pages are open.`})]}),b=[{name:`Operation`,width:innerWidth<1280?400:460,content:m},{name:`Messages`,content:_}];return a(`div`,{class:`page`,children:[a(`h1`,{class:`unseen`,children:`Live`}),a(C,{id:`live`,panes:b,shown:i,onShow:o})]})}function R(e,t){let{kind:n,name:r}=w(e,t);return n===`subscription`?(P.value?.stop(),P.value=new E({query:e,operationName:r}),P.value.start(),!0):(i(`This page runs subscriptions. Begin the operation with "subscription", or run it on the Query page.`),!1)}function z({collection:e,text:t,start:n}){let r=M(e,u.value),i=e=>{let t=P.value?.latest.value&&!P.value.log.value;F.value=e.name,n(!t&&M(e,u.value)||A(e))};return a(`div`,{class:`bar wraps`,children:[a(`select`,{"aria-label":`Collection`,value:e.name,onChange:t=>i(u.value[t.currentTarget.selectedIndex]??e),children:u.value.map(e=>a(`option`,{children:e.name},e.name))}),a(`button`,{type:`button`,class:`plain live-sample`,"aria-pressed":t===r,disabled:!r,title:r?void 0:`A change stream needs a rule that allows SUBSCRIBE.`,onClick:()=>n(r),children:`Changes`}),a(`button`,{type:`button`,class:`plain live-sample`,"aria-pressed":t===A(e),onClick:()=>n(A(e)),children:`Live query`}),a(`span`,{class:`grow`}),a(`button`,{type:`button`,class:`run`,onClick:()=>n(),children:[P.value?.isActive?`Restart`:`Start`,` `,a(`kbd`,{class:`optional`,children:f(p.run.key)})]})]})}function B(e){t(()=>{let t=t=>{if(!document.querySelector(`dialog[open]`)){if(r(t,p.run.key))e();else if(r(t,p.cancel.key))P.value?.stop();else return;t.preventDefault(),t.stopPropagation()}};return addEventListener(`keydown`,t,!0),()=>removeEventListener(`keydown`,t,!0)},[])}export{I as default};