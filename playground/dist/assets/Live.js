import{G as e,_t as t,c as n,et as r,ft as i,i as a,rt as o,s,t as c}from"./server.js";import{_ as l,c as u,d,f,n as p,s as m,t as h,u as g}from"./Editor.js";import{F as _,I as v,M as y,N as b}from"./app.js";import{t as x}from"./Split.js";import{a as S,n as C}from"./Toast.js";import{o as w}from"./ChangeLog.js";import{r as T,t as E}from"./feed.js";import{t as D}from"./FeedView.js";var O=(e,t)=>e.map(e=>`${t}${e}`).join(`
`),k=e=>`subscription {
  ${e.plural}(first: 50${e.orders.includes(`id`)?`, orderBy: [{ id: DESC }]`:``}) {
    nodes {
${O(v(e),`      `)}
    }
  }
}
`,A=e=>e.changes&&`subscription {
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
${O(v(e),`  `)}
}
`,j=i(`live.operation`),M=e(void 0),N=e(``);function P(){let e=c.value.find(e=>e.name===N.value)??c.value[0];return a.value?S(w,{}):s.value?e?S(F,{collection:e}):S(l,{}):S(`p`,{class:`pad muted`,children:n.value||`Loading`})}function F({collection:e}){let n=p(),[i,a]=o(M.value?`Messages`:`Operation`),c=e=>{if(!n.current)return;e&&d(n.current,e);let{doc:t,selection:r}=n.current.state;I(t.toString(),r.main.head)&&a(`Messages`)};R(c),r(()=>{n.current&&s.value&&u(n.current,s.value)},[s.value]);let l=(e,t)=>{a(`Operation`),setTimeout(()=>n.current&&f(n.current,g(n.current,e,t)))},_=S(t,{children:[S(L,{collection:e,start:c}),S(`div`,{class:`grow`,children:S(h,{label:`Subscription`,doc:sessionStorage.getItem(j)??A(e)??k(e),language:m({schema:s.value}),onChange:e=>sessionStorage.setItem(j,e),view:n})})]}),v=M.value?S(D,{feed:M.value,onPlace:l}):S(`p`,{class:`pad muted`,children:`Start the subscription, then change a record on the Data page or from your app.`});return S(`div`,{class:`page`,children:[S(`h1`,{class:`unseen`,children:`Live`}),S(x,{id:`live`,panes:[{name:`Operation`,width:460,content:_},{name:`Messages`,content:v}],shown:i,onShow:a})]})}function I(e,t){let{kind:n,name:r}=T(e,t);return n===`subscription`?(M.value?.stop(),M.value=new E({query:e,operationName:r}),M.value.start(),!0):(C(`This page runs subscriptions. Begin the operation with "subscription", or run it on the Query page.`),!1)}function L({collection:e,start:t}){let n=A(e),r=e=>{let n=M.value?.latest.value&&!M.value.log.value;N.value=e.name,t(!n&&A(e)||k(e))};return S(`div`,{class:`bar wraps`,children:[S(`select`,{"aria-label":`Collection`,value:e.name,onChange:t=>r(c.value[t.currentTarget.selectedIndex]??e),children:c.value.map(e=>S(`option`,{children:e.name},e.name))}),S(`button`,{type:`button`,class:`ghost`,disabled:!n,title:n?void 0:`A change stream needs a rule that allows SUBSCRIBE.`,onClick:()=>t(n),children:`Changes`}),S(`button`,{type:`button`,class:`ghost`,onClick:()=>t(k(e)),children:`Live query`}),S(`span`,{class:`grow`}),S(`button`,{type:`button`,class:`run`,onClick:()=>t(),children:[M.value?.isActive?`Restart`:`Start`,` `,S(`kbd`,{class:`optional`,children:_(y.run.key)})]})]})}function R(e){r(()=>{let t=t=>{if(!document.querySelector(`dialog[open]`)){if(b(t,y.run.key))e();else if(b(t,y.cancel.key))M.value?.stop();else return;t.preventDefault(),t.stopPropagation()}};return addEventListener(`keydown`,t,!0),()=>removeEventListener(`keydown`,t,!0)},[])}export{P as default};