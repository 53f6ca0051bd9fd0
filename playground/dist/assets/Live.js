import{Cn as e,Dn as t,Pn as n,Qt as r,S as i,Sn as a,X as o,Xt as s,Yt as c,_t as l,ft as u,gt as d,lt as f,rt as p,zn as m}from"./app.js";import{C as h,Ct as g,Pt as _,St as v,ct as y,d as b,ft as x,o as S,u as C,vt as w,w as T,xt as E,yt as D}from"./Query.js";import{o as O}from"./read.js";var k=(e,t)=>e.map(e=>`${t}${e}`).join(`
`),A=e=>`subscription {
  ${e.plural}(first: 50${e.orders.includes(`id`)?`, orderBy: [{ id: DESC }]`:``}) {
    nodes {
${k(o(e),`      `)}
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
${k([...o(e),...j(e,t)],`  `)}
}
`,N=n(`live.operation`),P=a(void 0),F=a(``);function I(){let e=f.value.find(e=>e.name===F.value)??f.value[0];return u.value?p(x,{}):d.value?e?p(L,{collection:e}):p(y,{}):p(`p`,{class:`pad muted`,children:l.value||`Loading`})}function L({collection:n}){let r=D(),[i,a]=t(P.value?`Messages`:`Operation`),o=e=>{if(!r.current)return;e&&v(r.current,e);let{doc:t,selection:n}=r.current.state;R(t.toString(),n.main.head)&&a(`Messages`)};B(o),e(()=>{r.current&&d.value&&T(r.current,d.value)},[d.value]);let s=(e,t)=>{a(`Operation`),setTimeout(()=>r.current&&g(r.current,E(r.current,e,t)))},c=p(m,{children:[p(z,{collection:n,start:o}),p(`div`,{class:`grow`,children:p(w,{label:`Subscription`,doc:sessionStorage.getItem(N)??M(n,f.value)??A(n),language:h({schema:d.value}),onChange:e=>sessionStorage.setItem(N,e),view:r})})]}),l=P.value?p(S,{feed:P.value,onPlace:s}):p(`div`,{class:`empty`,children:[p(`h2`,{children:`No subscription yet`}),p(`p`,{children:`Start one, then change a record on the Data page or from your app. It keeps running while other pages are open.`})]});return p(`div`,{class:`page`,children:[p(`h1`,{class:`unseen`,children:`Live`}),p(_,{id:`live`,panes:[{name:`Operation`,width:460,content:c},{name:`Messages`,content:l}],shown:i,onShow:a})]})}function R(e,t){let{kind:n,name:r}=b(e,t);return n===`subscription`?(P.value?.stop(),P.value=new C({query:e,operationName:r}),P.value.start(),!0):(i(`This page runs subscriptions. Begin the operation with "subscription", or run it on the Query page.`),!1)}function z({collection:e,start:t}){let n=M(e,f.value),i=e=>{let n=P.value?.latest.value&&!P.value.log.value;F.value=e.name,t(!n&&M(e,f.value)||A(e))};return p(`div`,{class:`bar wraps`,children:[p(`select`,{"aria-label":`Collection`,value:e.name,onChange:t=>i(f.value[t.currentTarget.selectedIndex]??e),children:f.value.map(e=>p(`option`,{children:e.name},e.name))}),p(`button`,{type:`button`,class:`ghost`,disabled:!n,title:n?void 0:`A change stream needs a rule that allows SUBSCRIBE.`,onClick:()=>t(n),children:`Changes`}),p(`button`,{type:`button`,class:`ghost`,onClick:()=>t(A(e)),children:`Live query`}),p(`span`,{class:`grow`}),p(`button`,{type:`button`,class:`run`,onClick:()=>t(),children:[P.value?.isActive?`Restart`:`Start`,` `,p(`kbd`,{class:`optional`,children:r(c.run.key)})]})]})}function B(t){e(()=>{let e=e=>{if(!document.querySelector(`dialog[open]`)){if(s(e,c.run.key))t();else if(s(e,c.cancel.key))P.value?.stop();else return;e.preventDefault(),e.stopPropagation()}};return addEventListener(`keydown`,e,!0),()=>removeEventListener(`keydown`,e,!0)},[])}export{I as default};