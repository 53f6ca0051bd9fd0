import{$n as e,Et as t,Nt as n,Pt as r,Qn as i,St as a,Tt as o,_n as s,_r as c,fr as l,gn as u,gt as d,kt as f,rr as p,yn as m}from"./app.js";import{$ as h,C as g,H as _,J as v,Q as y,R as b,Y as x,Z as S,d as C,o as w,ot as T,u as E,w as D}from"./Query.js";import{s as O}from"./read.js";var k=(e,t)=>e.map(e=>`${t}${e}`).join(`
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
`,N=l(`live.operation`),P=i(void 0),F=i(``);function I(){let e=t.value.find(e=>e.name===F.value)??t.value[0];return f.value?o(_,{}):n.value?e?o(L,{collection:e}):o(b,{}):o(`p`,{class:`pad muted`,children:r.value||`Loading`})}function L({collection:r}){let i=x(),[a,s]=p(P.value?`Messages`:`Operation`),[l,u]=p(()=>sessionStorage.getItem(N)??M(r,t.value)??A(r)),d=e=>{if(!i.current)return;e&&y(i.current,e);let{doc:t,selection:n}=i.current.state;R(t.toString(),n.main.head)&&s(`Messages`)};B(d),e(()=>{i.current&&n.value&&D(i.current,n.value)},[n.value]);let f=(e,t)=>{s(`Operation`),setTimeout(()=>i.current&&h(i.current,S(i.current,e,t)))},m=o(c,{children:[o(z,{collection:r,text:l,start:d}),o(`div`,{class:`grow`,children:o(v,{label:`Subscription`,doc:l,language:g({schema:n.value}),onChange:e=>{u(e),sessionStorage.setItem(N,e)},view:i})})]}),_=P.value?o(w,{feed:P.value,onPlace:f}):o(`div`,{class:`empty`,children:[o(`h2`,{children:`No subscription yet`}),o(`p`,{children:`Start one, then change a record on the Data page or from your app. It keeps running while other pages are open.`})]}),b=[{name:`Operation`,width:innerWidth<1280?400:460,content:m},{name:`Messages`,content:_}];return o(`div`,{class:`page`,children:[o(`h1`,{class:`unseen`,children:`Live`}),o(T,{id:`live`,panes:b,shown:a,onShow:s})]})}function R(e,t){let{kind:n,name:r}=C(e,t);return n===`subscription`?(P.value?.stop(),P.value=new E({query:e,operationName:r}),P.value.start(),!0):(a(`This page runs subscriptions. Begin the operation with "subscription", or run it on the Query page.`),!1)}function z({collection:e,text:n,start:r}){let i=M(e,t.value),a=e=>{let n=P.value?.latest.value&&!P.value.log.value;F.value=e.name,r(!n&&M(e,t.value)||A(e))};return o(`div`,{class:`bar wraps`,children:[o(`select`,{"aria-label":`Collection`,value:e.name,onChange:n=>a(t.value[n.currentTarget.selectedIndex]??e),children:t.value.map(e=>o(`option`,{children:e.name},e.name))}),o(`button`,{type:`button`,class:`plain live-sample`,"aria-pressed":n===i,disabled:!i,title:i?void 0:`A change stream needs a rule that allows SUBSCRIBE.`,onClick:()=>r(i),children:`Changes`}),o(`button`,{type:`button`,class:`plain live-sample`,"aria-pressed":n===A(e),onClick:()=>r(A(e)),children:`Live query`}),o(`span`,{class:`grow`}),o(`button`,{type:`button`,class:`run`,onClick:()=>r(),children:[P.value?.isActive?`Restart`:`Start`,` `,o(`kbd`,{class:`optional`,children:m(u.run.key)})]})]})}function B(t){e(()=>{let e=e=>{if(!document.querySelector(`dialog[open]`)){if(s(e,u.run.key))t();else if(s(e,u.cancel.key))P.value?.stop();else return;e.preventDefault(),e.stopPropagation()}};return addEventListener(`keydown`,e,!0),()=>removeEventListener(`keydown`,e,!0)},[])}export{I as default};