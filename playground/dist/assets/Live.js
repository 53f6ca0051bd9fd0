import{Pt as e,Rt as t,Sn as n,St as r,Tt as i,Xn as a,Yn as o,bn as s,er as c,gt as l,jt as u,lr as d,mr as f,yn as p,zt as m}from"./app.js";import{$ as h,C as g,H as _,J as v,Q as y,R as b,Y as x,Z as S,at as C,d as w,o as T,u as E,w as D}from"./Query.js";import{s as O}from"./read.js";var k=(e,t)=>e.map(e=>`${t}${e}`).join(`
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
`,N=d(`live.operation`),P=o(void 0),F=o(``);function I(){let n=u.value.find(e=>e.name===F.value)??u.value[0];return e.value?i(_,{}):t.value?n?i(L,{collection:n}):i(b,{}):i(`p`,{class:`pad muted`,children:m.value||`Loading`})}function L({collection:e}){let n=x(),[r,o]=c(P.value?`Messages`:`Operation`),[s,l]=c(()=>sessionStorage.getItem(N)??M(e,u.value)??A(e)),d=e=>{if(!n.current)return;e&&y(n.current,e);let{doc:t,selection:r}=n.current.state;R(t.toString(),r.main.head)&&o(`Messages`)};B(d),a(()=>{n.current&&t.value&&D(n.current,t.value)},[t.value]);let p=(e,t)=>{o(`Operation`),setTimeout(()=>n.current&&h(n.current,S(n.current,e,t)))},m=i(f,{children:[i(z,{collection:e,text:s,start:d}),i(`div`,{class:`grow`,children:i(v,{label:`Subscription`,doc:s,language:g({schema:t.value}),onChange:e=>{l(e),sessionStorage.setItem(N,e)},view:n})})]}),_=P.value?i(T,{feed:P.value,onPlace:p}):i(`div`,{class:`empty`,children:[i(`h2`,{children:`No subscription yet`}),i(`p`,{children:`Start one, then change a record on the Data page or from your app. It keeps running while other pages are open.`})]}),b=[{name:`Operation`,width:innerWidth<1280?400:460,content:m},{name:`Messages`,content:_}];return i(`div`,{class:`page`,children:[i(`h1`,{class:`unseen`,children:`Live`}),i(C,{id:`live`,panes:b,shown:r,onShow:o})]})}function R(e,t){let{kind:n,name:i}=w(e,t);return n===`subscription`?(P.value?.stop(),P.value=new E({query:e,operationName:i}),P.value.start(),!0):(r(`This page runs subscriptions. Begin the operation with "subscription", or run it on the Query page.`),!1)}function z({collection:e,text:t,start:r}){let a=M(e,u.value),o=e=>{let t=P.value?.latest.value&&!P.value.log.value;F.value=e.name,r(!t&&M(e,u.value)||A(e))};return i(`div`,{class:`bar wraps`,children:[i(`select`,{"aria-label":`Collection`,value:e.name,onChange:t=>o(u.value[t.currentTarget.selectedIndex]??e),children:u.value.map(e=>i(`option`,{children:e.name},e.name))}),i(`button`,{type:`button`,class:`plain live-sample`,"aria-pressed":t===a,disabled:!a,title:a?void 0:`A change stream needs a rule that allows SUBSCRIBE.`,onClick:()=>r(a),children:`Changes`}),i(`button`,{type:`button`,class:`plain live-sample`,"aria-pressed":t===A(e),onClick:()=>r(A(e)),children:`Live query`}),i(`span`,{class:`grow`}),i(`button`,{type:`button`,class:`run`,onClick:()=>r(),children:[P.value?.isActive?`Restart`:`Start`,` `,i(`kbd`,{class:`optional`,children:n(p.run.key)})]})]})}function B(e){a(()=>{let t=t=>{if(!document.querySelector(`dialog[open]`)){if(s(t,p.run.key))e();else if(s(t,p.cancel.key))P.value?.stop();else return;t.preventDefault(),t.stopPropagation()}};return addEventListener(`keydown`,t,!0),()=>removeEventListener(`keydown`,t,!0)},[])}export{I as default};