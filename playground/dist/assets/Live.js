import{Ft as e,It as t,Kn as n,Ot as r,St as i,Zn as a,_n as o,dr as s,gn as c,jt as l,or as u,pt as d,qn as f,yn as p,yt as m}from"./app.js";import{$ as h,C as g,H as _,J as v,Q as y,R as b,Y as x,Z as S,at as C,d as w,o as T,u as E,w as D}from"./Query.js";import{s as O}from"./read.js";var k=(e,t)=>e.map(e=>`${t}${e}`).join(`
`),A=e=>`subscription {
  ${e.plural}(first: 50${e.orders.includes(`id`)?`, orderBy: [{ id: DESC }]`:``}) {
    nodes {
${k(d(e),`      `)}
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
${k([...d(e),...j(e,t)],`  `)}
}
`,N=u(`live.operation`),P=n(void 0),F=n(``);function I(){let n=r.value.find(e=>e.name===F.value)??r.value[0];return l.value?i(_,{}):e.value?n?i(L,{collection:n}):i(b,{}):i(`p`,{class:`pad muted`,children:t.value||`Loading`})}function L({collection:t}){let n=x(),[o,c]=a(P.value?`Messages`:`Operation`),[l,u]=a(()=>sessionStorage.getItem(N)??M(t,r.value)??A(t)),d=e=>{if(!n.current)return;e&&y(n.current,e);let{doc:t,selection:r}=n.current.state;R(t.toString(),r.main.head)&&c(`Messages`)};B(d),f(()=>{n.current&&e.value&&D(n.current,e.value)},[e.value]);let p=(e,t)=>{c(`Operation`),setTimeout(()=>n.current&&h(n.current,S(n.current,e,t)))},m=i(s,{children:[i(z,{collection:t,text:l,start:d}),i(`div`,{class:`grow`,children:i(v,{label:`Subscription`,doc:l,language:g({schema:e.value}),onChange:e=>{u(e),sessionStorage.setItem(N,e)},view:n})})]}),_=P.value?i(T,{feed:P.value,onPlace:p}):i(`div`,{class:`empty`,children:[i(`h2`,{children:`No subscription yet`}),i(`p`,{children:`Start one, then change a record on the Data page or from your app. It keeps running while other pages are open.`})]}),b=[{name:`Operation`,width:innerWidth<1280?400:460,content:m},{name:`Messages`,content:_}];return i(`div`,{class:`page`,children:[i(`h1`,{class:`unseen`,children:`Live`}),i(C,{id:`live`,panes:b,shown:o,onShow:c})]})}function R(e,t){let{kind:n,name:r}=w(e,t);return n===`subscription`?(P.value?.stop(),P.value=new E({query:e,operationName:r}),P.value.start(),!0):(m(`This page runs subscriptions. Begin the operation with "subscription", or run it on the Query page.`),!1)}function z({collection:e,text:t,start:n}){let a=M(e,r.value),o=e=>{let t=P.value?.latest.value&&!P.value.log.value;F.value=e.name,n(!t&&M(e,r.value)||A(e))};return i(`div`,{class:`bar wraps`,children:[i(`select`,{"aria-label":`Collection`,value:e.name,onChange:t=>o(r.value[t.currentTarget.selectedIndex]??e),children:r.value.map(e=>i(`option`,{children:e.name},e.name))}),i(`button`,{type:`button`,class:`plain live-sample`,"aria-pressed":t===a,disabled:!a,title:a?void 0:`A change stream needs a rule that allows SUBSCRIBE.`,onClick:()=>n(a),children:`Changes`}),i(`button`,{type:`button`,class:`plain live-sample`,"aria-pressed":t===A(e),onClick:()=>n(A(e)),children:`Live query`}),i(`span`,{class:`grow`}),i(`button`,{type:`button`,class:`run`,onClick:()=>n(),children:[P.value?.isActive?`Restart`:`Start`,` `,i(`kbd`,{class:`optional`,children:p(c.run.key)})]})]})}function B(e){f(()=>{let t=t=>{if(!document.querySelector(`dialog[open]`)){if(o(t,c.run.key))e();else if(o(t,c.cancel.key))P.value?.stop();else return;t.preventDefault(),t.stopPropagation()}};return addEventListener(`keydown`,t,!0),()=>removeEventListener(`keydown`,t,!0)},[])}export{I as default};