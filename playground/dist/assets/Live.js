import{F as e,I as t,Y as n,et as r,z as i}from"./words.js";import{_ as a,c as o,d as s,f as c,n as l,s as u,t as d,u as f}from"./Editor.js";import{B as p,L as m,P as h,V as g,at as _,ct as v,nt as y,rt as b}from"./app.js";import{t as x}from"./Split.js";import{n as S,r as C}from"./Toast.js";import{c as w}from"./ChangeLog.js";import{i as T,t as E}from"./feed.js";import{t as D}from"./FeedView.js";import{a as O}from"./read.js";var k=(e,t)=>e.map(e=>`${t}${e}`).join(`
`),A=e=>`subscription {
  ${e.plural}(first: 50${e.orders.includes(`id`)?`, orderBy: [{ id: DESC }]`:``}) {
    nodes {
${k(v(e),`      `)}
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
${k([...v(e),...j(e,t)],`  `)}
}
`,N=n(`live.operation`),P=e(void 0),F=e(``);function I(){let e=h.value.find(e=>e.name===F.value)??h.value[0];return m.value?C(w,{}):p.value?e?C(L,{collection:e}):C(a,{}):C(`p`,{class:`pad muted`,children:g.value||`Loading`})}function L({collection:e}){let n=l(),[a,m]=i(P.value?`Messages`:`Operation`),g=e=>{if(!n.current)return;e&&s(n.current,e);let{doc:t,selection:r}=n.current.state;R(t.toString(),r.main.head)&&m(`Messages`)};B(g),t(()=>{n.current&&p.value&&o(n.current,p.value)},[p.value]);let _=(e,t)=>{m(`Operation`),setTimeout(()=>n.current&&c(n.current,f(n.current,e,t)))},v=C(r,{children:[C(z,{collection:e,start:g}),C(`div`,{class:`grow`,children:C(d,{label:`Subscription`,doc:sessionStorage.getItem(N)??M(e,h.value)??A(e),language:u({schema:p.value}),onChange:e=>sessionStorage.setItem(N,e),view:n})})]}),y=P.value?C(D,{feed:P.value,onPlace:_}):C(`p`,{class:`pad muted`,children:`Start the subscription, then change a record on the Data page or from your app.`});return C(`div`,{class:`page`,children:[C(`h1`,{class:`unseen`,children:`Live`}),C(x,{id:`live`,panes:[{name:`Operation`,width:460,content:v},{name:`Messages`,content:y}],shown:a,onShow:m})]})}function R(e,t){let{kind:n,name:r}=T(e,t);return n===`subscription`?(P.value?.stop(),P.value=new E({query:e,operationName:r}),P.value.start(),!0):(S(`This page runs subscriptions. Begin the operation with "subscription", or run it on the Query page.`),!1)}function z({collection:e,start:t}){let n=M(e,h.value),r=e=>{let n=P.value?.latest.value&&!P.value.log.value;F.value=e.name,t(!n&&M(e,h.value)||A(e))};return C(`div`,{class:`bar wraps`,children:[C(`select`,{"aria-label":`Collection`,value:e.name,onChange:t=>r(h.value[t.currentTarget.selectedIndex]??e),children:h.value.map(e=>C(`option`,{children:e.name},e.name))}),C(`button`,{type:`button`,class:`ghost`,disabled:!n,title:n?void 0:`A change stream needs a rule that allows SUBSCRIBE.`,onClick:()=>t(n),children:`Changes`}),C(`button`,{type:`button`,class:`ghost`,onClick:()=>t(A(e)),children:`Live query`}),C(`span`,{class:`grow`}),C(`button`,{type:`button`,class:`run`,onClick:()=>t(),children:[P.value?.isActive?`Restart`:`Start`,` `,C(`kbd`,{class:`optional`,children:_(y.run.key)})]})]})}function B(e){t(()=>{let t=t=>{if(!document.querySelector(`dialog[open]`)){if(b(t,y.run.key))e();else if(b(t,y.cancel.key))P.value?.stop();else return;t.preventDefault(),t.stopPropagation()}};return addEventListener(`keydown`,t,!0),()=>removeEventListener(`keydown`,t,!0)},[])}export{I as default};