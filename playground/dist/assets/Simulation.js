import{$ as e,$n as t,An as n,Bn as r,E as i,Gn as a,Kn as o,L as s,Lt as c,N as l,On as u,P as d,Pt as f,Sn as p,Tt as m,Ut as h,Vn as g,Wn as ee,ar as te,c as ne,er as re,gn as _,gt as v,ht as ie,l as ae,lt as oe,n as y,pn as b,r as x,s as se,st as ce,wn as S,yt as C}from"./app.js";import{$ as le,C as w,J as T,Q as ue,T as de,X as E,Y as fe,Z as pe,at as me,fn as he,q as ge,vn as _e,w as D}from"./Query.js";import{f as O,m as k,p as A,tt as j}from"./codemirror.js";import{t as M}from"./useRunKeys.js";import{loadDraft as N}from"./declared.js";import{t as P}from"./Card.js";var F=`/admin/simulation`,I={method:`POST`,headers:{"content-type":`application/json`}},ve=async()=>p((await S(F)).json());async function L(){let e=await S(`${F}/init`,{...I,body:`{}`});return(await p(e.json())).workload}async function*ye(e,t){let{body:n}=await S(F,{...I,signal:t,body:JSON.stringify(e)});n&&(yield*be(n))}async function*be(e){let[t,n]=[e.getReader(),new TextDecoder],r=``;for(let e=await p(t.read());!e.done;e=await p(t.read())){let t=(r+n.decode(e.value,{stream:!0})).split(`
`);r=t.pop()??``;for(let e of t)e&&(yield JSON.parse(e))}}var xe=`"Runs before the faults, in file order, as admin."
directive @setup("How often it runs." times: Int! = 1) on MUTATION

"A step of a flow. The steps of one flow run in file order on one client. A refusal ends the flow."
directive @step(
  "The name of the flow. Without it, the operation is a flow of one step."
  flow: String
  "How often the flow runs, relative to the others. It stands on the first step."
  weight: Int! = 1
  "The role of the caller, and after it any claims, as in \`user org=acme\`. It stands on the first step."
  as: String! = "admin"
  "An expression over the flow's values. Unless it is true, the flow ends before this step."
  if: String
  "What the client does when the outcome of a mutation is unknown."
  retry: StepRetry! = KEY
  "An expression over the answer and the flow's values, which must be true."
  expect: String
) on QUERY | MUTATION | SUBSCRIPTION

"Keeps the value for later steps of the flow. A null ends the flow."
directive @export("The name of the value." as: String!) on FIELD

"Chooses the value of a variable: give \`of\`, or \`min\` and \`max\`, or \`unique\`, or \`expr\`."
directive @draw(
  "One of these values."
  of: [DrawValue]
  "The least value of a range."
  min: DrawValue
  "The greatest value of a range."
  max: DrawValue
  "A value that was never used before."
  unique: Boolean
  "An expression over the flow's values and the variables before this one."
  expr: String
) on VARIABLE_DEFINITION

"A condition that is true after every commit."
directive @invariant(
  "An expression over the answer. Null counts as false."
  expr: String!
  "The role of the caller, and after it any claims. The invariant must hold for each of its users."
  as: String! = "admin"
) on QUERY

"How a destination of \`tx.send\` or \`ctx.fetch\` answers. On a collection, each request that it accepts also becomes a record."
directive @destination(
  "The name of the destination."
  name: String!
  "Only requests with this method."
  method: String
  "Only requests with this path. A segment such as \`{order}\` matches any, and is a value of the request."
  path: String
  "The usual answer, and then those that it gives at times. The default is 200 with the request's body."
  answers: [DestinationAnswer!]
) repeatable on OBJECT | SCHEMA

"A value of \`tx.env\`."
directive @env(
  "Its name."
  name: String!
  "Its value."
  value: String!
) repeatable on SCHEMA

"An answer of a destination."
input DestinationAnswer {
  "Its HTTP status."
  status: Int!
  "Its body. The text \`$key\` stands for the request's idempotency key, and \`$request.NAME\` for one of its values."
  json: DestinationJson
  "Its headers, such as \`Retry-After\`."
  headers: [DestinationHeader!]
  "How long the destination works on the request, up to 60000. A repeat within that time gets 409."
  takesMs: Int
}

"A header of an answer."
input DestinationHeader {
  "Its name."
  name: String!
  "Its value."
  value: String!
}

"Any JSON value."
scalar DestinationJson

"What a client does when the outcome of a mutation is unknown."
enum StepRetry {
  "Sends it again under the same idempotency key, as the client packages do."
  KEY
  "Sends it again, and adds no key."
  RESEND
  "Ends the flow."
  NEVER
}

"A value of the variable's type."
scalar DrawValue
`,R=A.VariableDefinition;Array.isArray(R)&&R.push(k(`Directive`));var Se=/^Variable "\$\w+" is never used/,Ce=e=>he(_e(`${e}\n${xe}`)),we=(e,t,n)=>{let{state:r}=O(t,n,1);return r.kind!==`Directive`||r.prevState?.kind!==`VariableDefinition`?de(e,t,n):[{label:`draw`,info:e.getDirective(`draw`)?.description??void 0}]},Te=()=>[w({suggest:we,ignored:Se}),j.lineWrapping],Ee=e=>({request:e,errors:[],seeds:new Map});function De(e,t){switch(t.event){case`error`:return{...e,errors:[...e.errors,t]};case`start`:return{...e,start:t};case`seed`:return{...e,seeds:new Map(e.seeds).set(t.seed,t)};case`minimising`:return{...e,minimising:t};case`failure`:return{...e,failure:t};case`coverage`:return{...e,coverage:t};case`end`:return{...e,end:{exit:t.exit}};case`aborted`:return{...e,end:{problem:t.message}};default:return e}}var z=e=>[...e.seeds.values()].filter(e=>e.verdict===`pass`).length;function Oe(e){let{end:t,failure:n,start:r,minimising:i}=e;if(n?.of_vivarium)return{tone:`bad`,title:`Seed ${n.seed} found a fault of Vivarium`,detail:`Your application is not the cause. Please download the plan and report it.`};if(n)return{tone:`bad`,title:`Seed ${n.seed} failed`};if(!t&&i){let e=`Down to ${x(i.flows,`flow`)} and ${x(i.faults,`fault`)}.`;return{tone:`warn`,title:`Minimising the failure of seed ${i.seed}`,detail:e}}if(!t)return{title:r?`Running`:`Checking the workload`};if(t===`stopped`)return{tone:`warn`,title:`Stopped`};if(`problem`in t)return{tone:`bad`,title:`The run did not finish`,detail:t.problem};if(e.errors.length>0)return{tone:`bad`,title:`The workload cannot run`};if(e.coverage?.gaps.length)return{tone:`bad`,title:`The seeds did not exercise the whole workload`};if(t.exit!==0)return{tone:`bad`,title:`The simulator ended with exit code ${t.exit}`};let a=r?.invariants??[],o=a.length?`${a.join(`, `)} held after every commit.`:`There is no @invariant, so only the built-in checkers ran.`;return{tone:`ok`,title:`${x(z(e),`seed`)} passed`,detail:o}}function ke(e,{seeds:t}){let n=[...e.seeds.values()].reduce((e,t)=>e+t.virtual_ms,0)/1e3;return`${y(z(e))} of ${x(t,`seed`)} passed, ${y(Math.round(n))} s simulated`}function B(e,{file:t,line:n,column:r,message:i},a){if(t===`workload.graphql`&&n&&a===e.request.workload)return{line:n,column:[...a.split(`
`)[n-1]??``].slice(0,(r??1)-1).join(``).length+1,message:i}}var V=re(`simulation.draft`),H=16e6,Ae=`Vivarium simulation</title>`,U=r(ce(V)??``),W=r({seeds:`100`,from:`1`,allow:``,migrates:!1}),G=r(void 0),K=r(void 0),q;function J(e){U.value=e,oe(V,e)}async function je(e){if(q)return;q=new AbortController;let t=Ee(e);G.value=t,K.value=void 0;let r={problem:`The connection ended before the run did.`};try{for await(let n of ye(e,q.signal))if(t=De(t,n),G.value=t,n.event===`failure`&&n.page&&(K.value={name:`${n.seed}.html`,html:n.page}),t.end)break}catch(e){r=u(e)?`stopped`:{problem:n(e)},Y()}q=void 0,G.value={end:r,...t}}var Y=()=>q?.abort();async function Me(e){if(e.size>H)throw Error(`${e.name} is larger than ${se(H)}.`);let t=await e.text();if(!t.includes(Ae))throw Error(`${e.name} is not the report of a simulation. Open an .html file of sim-failures.`);K.value={name:e.name,html:t}}var Ne={pass:`passed`,fail:`failed`,invalid:`invalid`,unknown:`no verdict`};function Pe({run:e,onFault:t,onReport:n}){let{tone:r,title:i,detail:a}=Oe(e),{start:o,failure:s,coverage:c}=e;return C(`div`,{class:`sheet sim-outcome`,role:`region`,"aria-label":`Outcome`,tabIndex:0,children:[C(`div`,{role:`status`,children:[C(`h2`,{class:r,children:i}),a&&C(`p`,{class:`muted`,children:a}),o?.generated&&C(`p`,{class:`muted`,children:`The workload has no steps, so generated operations run.`})]}),e.errors.length>0&&C(Fe,{run:e,onFault:t}),s&&C(Le,{failure:s,onReport:()=>n(s)}),o&&C(Ie,{run:e,start:o}),c&&C(Re,{coverage:c})]})}function Fe({run:e,onFault:t}){return C(`ul`,{class:`errors all card`,"aria-label":`Errors`,children:e.errors.map((n,r)=>{let i=B(e,n,U.value),a=[n.file,n.line,n.column].filter(Boolean).join(`:`);return C(`li`,{children:[i?C(`button`,{type:`button`,class:`link mono`,onClick:()=>t(i),children:a}):a&&C(`span`,{class:`mono muted`,children:a}),C(`span`,{children:n.message})]},r)})})}function Ie({run:e,start:t}){let n=ke(e,t),r=(e,t)=>`Seed ${e}: ${t?Ne[t.verdict]:`not run`}${t?.checker?` (${t.checker})`:``}`;return C(P,{title:`Seeds`,aside:C(`span`,{class:`muted`,children:n}),children:C(`div`,{class:`sim-seeds`,role:`img`,"aria-label":n,children:Array.from({length:t.seeds},(n,i)=>{let a=e.seeds.get(t.from+i);return C(`span`,{"data-verdict":a?.verdict,title:r(t.from+i,a)},i)})})})}function Le({failure:e,onReport:t}){let{seed:n,story:r,plan:i,page:a}=e,[o,...s]=r.trimEnd().split(`
`);return C(P,{title:`Story`,children:[C(`p`,{class:`sim-headline`,children:o?.replace(/^FAIL /,``)}),s.length>0&&C(`pre`,{class:`sim-story`,children:s.map((e,t)=>C(`span`,{children:`${e.replace(/^ {2}/,``)}\n`},t))}),C(`p`,{class:`related`,children:[a&&C(`button`,{type:`button`,class:`run`,onClick:t,children:`Show the report`}),C(`button`,{type:`button`,class:`plain`,onClick:()=>v(`${n}.toml`,[i],`application/toml`),children:`Download the plan`}),a&&C(`button`,{type:`button`,class:`plain`,onClick:()=>v(`${n}.html`,[a],`text/html`),children:`Download the report`})]}),C(`p`,{class:`muted`,children:[C(`code`,{children:[`vivarium sim replay `,n,`.toml`]}),` repeats it exactly.`]})]})}function Re({coverage:e}){return C(P,{title:`Coverage`,children:[e.gaps.length>0&&C(`ul`,{class:`errors all`,"aria-label":`Gaps`,children:e.gaps.map(e=>C(`li`,{children:e},e))}),C(`div`,{class:`gridbox`,role:`region`,"aria-label":`Steps`,tabIndex:0,children:C(`table`,{class:`grid`,children:[C(`thead`,{children:C(`tr`,{children:[C(`th`,{children:`Step`}),C(`th`,{class:`number`,children:`Succeeded`}),C(`th`,{class:`number`,children:`Refused`}),C(`th`,{children:`Commonest refusal`})]})}),C(`tbody`,{children:e.steps.map(({name:e,succeeded:t,refused:n,refusal:r})=>C(`tr`,{children:[C(`td`,{class:`mono`,children:e}),C(`td`,{class:`number`,children:y(t)}),C(`td`,{class:`number`,children:y(n)}),C(`td`,{class:`wrap muted sim-refusal`,children:r})]},e))})]})})]})}var ze=`${t}/playground/report.html`;function Be({report:e}){let t=ee(!1),n=n=>{t.current||(t.current=!0,n.contentWindow?.postMessage(e.html,`*`))};return C(`iframe`,{class:`sim-frame`,title:`Report ${e.name}`,sandbox:`allow-scripts`,src:ze,onLoad:e=>n(e.currentTarget)})}var Ve=d(`Outcome`,`Report`);function He({availability:t,view:r,onView:i,isWide:a,onWide:c,onFault:u}){let d=e=>e&&Me(e).then(()=>i(`Report`),e=>s(n(e))),f=()=>{let e=Object.assign(document.createElement(`input`),{type:`file`,accept:`.html`});e.addEventListener(`change`,()=>d(e.files?.[0])),e.click()},p=({seed:e,page:t})=>{t&&K.value?.html!==t&&(K.value={name:`${e}.html`,html:t}),i(`Report`)},m=ge(([e])=>d(e));ie(`simulation`,[{name:`Open a saved report`,keywords:`simulation html failure`,act:f}],[]);let h=o(()=>K.value&&C(Be,{report:K.value},e()),[K.value]);return C(`div`,{class:`column grow sim-results`,"data-over":m||void 0,children:[C(`div`,{class:`bar`,children:[C(l,{label:`Results`,tabs:Ve,value:r,onChange:i}),C(`span`,{class:`grow`}),r===`Report`&&h&&C(`button`,{type:`button`,class:`ghost sim-widen`,"aria-pressed":a,onClick:()=>c(!a),children:`Full width`}),C(`button`,{type:`button`,class:`ghost`,onClick:f,children:`Open a report`})]}),r===`Report`?h??C(Ue,{}):G.value?C(Pe,{run:G.value,onFault:u,onReport:p}):t?.reason?C(Ge,{reason:t.reason}):C(We,{})]})}function Ue(){return C(`div`,{class:`empty`,children:[C(`h2`,{children:`No report yet`}),C(`p`,{children:[`A report shows a failed run on a time axis. Open one that `,C(`code`,{children:`vivarium sim`}),` has saved in`,` `,C(`code`,{children:`sim-failures`}),`, or drop it here. It stays in this browser.`]})]})}function We(){return C(`div`,{class:`sheet sim-outcome`,role:`region`,"aria-label":`Outcome`,tabIndex:0,children:[C(`div`,{children:[C(`h2`,{children:`Test your application under faults`}),C(`p`,{class:`muted`,children:`Each seed runs the workload on a simulated cluster with this schema: concurrent clients, crashes, partitions and lost answers. Your records are neither read nor changed.`})]}),C(`dl`,{class:`sim-directives`,children:[C(`dt`,{children:`@setup`}),C(`dd`,{children:`A mutation that runs before the faults.`}),C(`dt`,{children:`@step(flow: "buy")`}),C(`dd`,{children:`A step of a flow. One client runs the steps in order.`}),C(`dt`,{children:`@export(as: "seen")`}),C(`dd`,{children:`Keeps a field's value for the later steps.`}),C(`dt`,{children:`@draw(min: 1, max: 3)`}),C(`dd`,{children:`Chooses a variable's value.`}),C(`dt`,{children:`@invariant(expr: "…")`}),C(`dd`,{children:`A query whose answer is checked after every commit.`})]})]})}function Ge({reason:e}){return C(`div`,{class:`sheet sim-outcome`,role:`region`,"aria-label":`Outcome`,tabIndex:0,children:[C(`div`,{children:[C(`h2`,{children:`Simulations cannot be started here`}),C(`p`,{class:`muted`,children:e.split("`").map((e,t)=>t%2?C(`code`,{children:e},t):e)})]}),C(`div`,{children:[C(`p`,{children:`Run the workload on your own machine, and open its report here:`}),C(`pre`,{children:`vivarium sim run schema.graphql workload.graphql`}),C(`button`,{type:`button`,class:`plain`,disabled:!U.value.trim(),onClick:()=>v(`workload.graphql`,[U.value]),children:`Download the workload`})]})]})}var X=`sim-options`,Ke=2**32-1;function Z({seedsMax:e,schemaDraft:t,onRun:n}){let{seeds:r,from:i,allow:a,migrates:o}=W.value,s=e=>{W.value={...W.value,...e}},c=e=>({value:W.value[e],onInput:t=>s({[e]:t.currentTarget.value})});return C(`form`,{id:X,class:`bar wraps foot sim-options`,"aria-label":`Options of the run`,onSubmit:e=>{e.preventDefault(),n({workload:U.value,migrate:o?t:void 0,seeds:Number(r),from:Number(i),allow:a.split(/[\s,]+/).filter(Boolean)})},children:[C(`label`,{class:`check`,children:[`Seeds `,C(`input`,{type:`number`,required:!0,min:1,max:e,...c(`seeds`)})]}),C(`label`,{class:`check`,children:[`First seed `,C(`input`,{type:`number`,required:!0,min:0,max:Ke,...c(`from`)})]}),C(`label`,{class:`check sim-allow`,title:`Findings that you intend, separated by spaces`,children:[`Allow `,C(`input`,{class:`grow`,placeholder:`lost-update:Buy`,spellcheck:!1,...c(`allow`)})]}),t&&C(`label`,{class:`check`,children:[C(`input`,{type:`checkbox`,checked:o,onChange:()=>s({migrates:!o})}),`Migrate to the draft of the Schema page`]}),C(`button`,{type:`submit`,hidden:!0})]})}var Q=e=>({available:!1,reason:e,seedsMax:0});async function qe(){return c.value?ve().catch(e=>Q(n(e))):Q("They need an admin of `vivarium serve --dev` or `vivarium demo`.")}function Je(){let e=fe(),t=i(qe,[c.value]).value,[n,r]=a(`Workload`),[o,s]=a(`Outcome`),[l,u]=a(!1);g(()=>Y,[]),g(()=>{t?.reason&&r(`Results`)},[t?.reason]);let d=e=>{s(e),r(`Results`)},f=t=>{ae(()=>{r(`Workload`),u(!1)}),e.current&&t?le(e.current,pe(e.current,t.line,t.column)):e.current?.focus()};return C(`div`,{class:`page`,children:[C(ne,{to:`editor`,focus:f}),C(me,{id:`simulation`,panes:[{name:`Workload`,class:l&&o===`Report`?`sim-aside`:``,content:C(Ye,{editor:e,availability:t,onRun:e=>{d(`Outcome`),je(e)}})},{name:`Results`,content:C(He,{availability:t,view:o,isWide:l,onView:d,onWide:u,onFault:f})}],shown:n,onShow:r})]})}function $(){return document.forms.namedItem(X)?.requestSubmit(),!0}function Ye({editor:e,availability:t,onRun:n}){let r=t?.available===!0,a=o(Te,[]),s=i(N).value?.sdl,c=Xe(e,r),l=G.value,u=o(()=>l?.errors.flatMap(e=>B(l,e,U.peek())??[]),[l?.errors]);M($,Y);let d=l&&!l.end;return C(te,{children:[C(`div`,{class:`bar`,children:[C(`h1`,{class:`title sim-title grow`,children:`Simulation`}),C(`button`,{type:`button`,class:`ghost`,title:`Replace the text with operations for this schema`,disabled:!r||d,onClick:c,children:`Generate`}),C(`button`,{type:`button`,class:d?`run stop`:`run`,disabled:!r,onClick:d?Y:$,children:[d?`Stop`:`Run`,` `,C(`kbd`,{class:`optional`,children:_(b[d?`cancel`:`run`].key)})]})]}),C(`div`,{class:`grow`,children:C(T,{label:`Workload`,doc:U.peek(),language:a,keys:[{key:b.run.key,run:$}],onChange:J,faults:u,view:e})}),r&&C(Z,{seedsMax:t.seedsMax,schemaDraft:s,onRun:n})]})}function Xe(e,t){let r=i(async()=>f.value&&Ce(await h()),[f.value]).value;g(()=>{e.current&&r&&D(e.current,r)},[r]);let a=t&&m.value.length>0,o=()=>U.peek().trim()===``,c=e=>s(n(e));g(()=>{a&&o()&&L().then(t=>e.current&&o()&&ue(e.current,t),c)},[a]);let l=t=>{let n=U.peek();e.current&&n!==t&&(E(e.current,t),n.trim()&&s(`The workload was replaced.`,{name:`Undo`,act:()=>e.current?E(e.current,n):J(n)}))};return()=>a?L().then(l,c):s(`This database has no collections yet.`)}export{Je as default};