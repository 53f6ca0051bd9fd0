import{G as e,_t as t,c as n,et as r,ft as i,i as a,rt as o,s,t as c}from"./server.js";import{_ as l,c as u,d,f,n as p,s as m,t as h,u as g}from"./Editor.js";import{F as _,I as v,M as y,N as b}from"./app.js";import{t as x}from"./Split.js";import{a as S,n as C}from"./Toast.js";import{s as w}from"./ChangeLog.js";import{r as T,t as E}from"./feed.js";import{t as D}from"./FeedView.js";import{i as O}from"./read.js";var k=(e,t)=>e.map(e=>`${t}${e}`).join(`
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
`,N=i(`live.operation`),P=e(void 0),F=e(``);function I(){let e=c.value.find(e=>e.name===F.value)??c.value[0];return a.value?S(w,{}):s.value?e?S(L,{collection:e}):S(l,{}):S(`p`,{class:`pad muted`,children:n.value||`Loading`})}function L({collection:e}){let n=p(),[i,a]=o(P.value?`Messages`:`Operation`),l=e=>{if(!n.current)return;e&&d(n.current,e);let{doc:t,selection:r}=n.current.state;R(t.toString(),r.main.head)&&a(`Messages`)};B(l),r(()=>{n.current&&s.value&&u(n.current,s.value)},[s.value]);let _=(e,t)=>{a(`Operation`),setTimeout(()=>n.current&&f(n.current,g(n.current,e,t)))},v=S(t,{children:[S(z,{collection:e,start:l}),S(`div`,{class:`grow`,children:S(h,{label:`Subscription`,doc:sessionStorage.getItem(N)??M(e,c.value)??A(e),language:m({schema:s.value}),onChange:e=>sessionStorage.setItem(N,e),view:n})})]}),y=P.value?S(D,{feed:P.value,onPlace:_}):S(`p`,{class:`pad muted`,children:`Start the subscription, then change a record on the Data page or from your app.`});return S(`div`,{class:`page`,children:[S(`h1`,{class:`unseen`,children:`Live`}),S(x,{id:`live`,panes:[{name:`Operation`,width:460,content:v},{name:`Messages`,content:y}],shown:i,onShow:a})]})}function R(e,t){let{kind:n,name:r}=T(e,t);return n===`subscription`?(P.value?.stop(),P.value=new E({query:e,operationName:r}),P.value.start(),!0):(C(`This page runs subscriptions. Begin the operation with "subscription", or run it on the Query page.`),!1)}function z({collection:e,start:t}){let n=M(e,c.value),r=e=>{let n=P.value?.latest.value&&!P.value.log.value;F.value=e.name,t(!n&&M(e,c.value)||A(e))};return S(`div`,{class:`bar wraps`,children:[S(`select`,{"aria-label":`Collection`,value:e.name,onChange:t=>r(c.value[t.currentTarget.selectedIndex]??e),children:c.value.map(e=>S(`option`,{children:e.name},e.name))}),S(`button`,{type:`button`,class:`ghost`,disabled:!n,title:n?void 0:`A change stream needs a rule that allows SUBSCRIBE.`,onClick:()=>t(n),children:`Changes`}),S(`button`,{type:`button`,class:`ghost`,onClick:()=>t(A(e)),children:`Live query`}),S(`span`,{class:`grow`}),S(`button`,{type:`button`,class:`run`,onClick:()=>t(),children:[P.value?.isActive?`Restart`:`Start`,` `,S(`kbd`,{class:`optional`,children:_(y.run.key)})]})]})}function B(e){r(()=>{let t=t=>{if(!document.querySelector(`dialog[open]`)){if(b(t,y.run.key))e();else if(b(t,y.cancel.key))P.value?.stop();else return;t.preventDefault(),t.stopPropagation()}};return addEventListener(`keydown`,t,!0),()=>removeEventListener(`keydown`,t,!0)},[])}export{I as default};