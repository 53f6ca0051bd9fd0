import{$n as e,Bn as t,E as n,Et as r,Ft as i,Hn as a,I as o,In as s,L as c,Pn as l,Qn as u,Rt as d,St as f,T as p,Tt as m,Wt as ee,_r as te,b as h,bt as g,ct as ne,dr as _,et as v,fr as re,gn as y,ir as b,n as ie,nr as ae,rr as x,t as oe,ut as se,x as S,yn as ce,yt as le}from"./app.js";import{$ as C,C as ue,J as de,Q as fe,T as pe,X as w,Y as me,Z as he,hn as ge,ot as _e,q as T,w as E,xn as D}from"./Query.js";import{f as O,it as k,m as A,p as j}from"./codemirror.js";import{t as M}from"./useRunKeys.js";import{loadDraft as N}from"./declared.js";import{t as P}from"./Card.js";var F=`/admin/simulation`,I={method:`POST`,headers:{"content-type":`application/json`}},ve=async()=>l((await s(F)).json());async function L(){let e=await s(`${F}/init`,{...I,body:`{}`});return(await l(e.json())).workload}async function*ye(e,t){let{body:n}=await s(F,{...I,signal:t,body:JSON.stringify(e)});n&&(yield*be(n))}async function*be(e){let[t,n]=[e.getReader(),new TextDecoder],r=``;for(let e=await l(t.read());!e.done;e=await l(t.read())){let t=(r+n.decode(e.value,{stream:!0})).split(`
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
  "The error codes, and reasons of \`tx.fail\`, with which it may be refused. Without the list, it may get any refusal."
  refusals: [String!]
  "Whether it must always be refused. Its first success fails the run, and its flow goes on after a refusal."
  refused: Boolean! = false
) on QUERY | MUTATION | SUBSCRIPTION

"Makes a step a provider's request to a \`@hook\`, which is at times late or repeated. The step selects only \`__typename\`."
directive @webhook(
  "The name of the hook."
  name: String!
  "The body. It may use the step's variables."
  json: DestinationJson!
  "The headers. In a value, \`$signature\`, \`$secret\` and \`$time\` are replaced."
  headers: [DestinationHeader!]
  "The text of which \`$signature\` is the HMAC-SHA256. In it, \`$body\` and \`$time\` are replaced."
  signed: String! = "$body"
) on MUTATION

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

"A condition that is true after every commit, or at the end of a run."
directive @invariant(
  "An expression over the answer. Null counts as false."
  expr: String!
  "The role of the caller, and after it any claims. The invariant must hold for each of its users."
  as: String! = "admin"
  "When it must hold."
  at: InvariantMoment! = COMMIT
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
  "Whether it acts only once for each \`Idempotency-Key\`. Many chat and mail services ignore that header."
  keys: Boolean! = true
) repeatable on OBJECT | SCHEMA

"A value of \`tx.env\`."
directive @env(
  "Its name."
  name: String!
  "Its value."
  value: String!
) repeatable on SCHEMA

"The workload only guesses what functions need, so \`coverage\` accepts a call that is always refused."
directive @guessed on SCHEMA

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

"A header of an answer or of a webhook."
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

"When an invariant must hold."
enum InvariantMoment {
  "After the setup, and after every commit."
  COMMIT
  "Once the faults are over, and all flows, webhooks and jobs have ended."
  END
}

"A value of the variable's type."
scalar DrawValue
`,R=j.VariableDefinition;Array.isArray(R)&&R.push(A(`Directive`));var Se=/^Variable "\$\w+" is never used/,Ce=e=>ge(D(`${e}\n${xe}`)),we=(e,t,n)=>{let{state:r}=O(t,n,1);return r.kind!==`Directive`||r.prevState?.kind!==`VariableDefinition`?pe(e,t,n):[{label:`draw`,info:e.getDirective(`draw`)?.description??void 0}]},Te=()=>[ue({suggest:we,ignored:Se}),k.lineWrapping],Ee=e=>({request:e,errors:[],seeds:new Map});function De(e,t){switch(t.event){case`error`:return{...e,errors:[...e.errors,t]};case`start`:return{...e,start:t};case`seed`:return{...e,seeds:new Map(e.seeds).set(t.seed,t)};case`minimising`:return{...e,minimising:t};case`failure`:return{...e,failure:t};case`coverage`:return{...e,coverage:t};case`end`:return{...e,end:{exit:t.exit}};case`aborted`:return{...e,end:{problem:t.message}};default:return e}}var z=e=>[...e.seeds.values()].filter(e=>e.verdict===`pass`).length;function Oe(e){let{end:t,failure:n,start:r,minimising:i}=e;if(n?.of_vivarium)return{tone:`bad`,title:`Seed ${n.seed} found a fault of Vivarium`,detail:`Your application is not the cause. Please download the plan and report it.`};if(n)return{tone:`bad`,title:`Seed ${n.seed} failed`};if(!t&&i){let e=`Down to ${S(i.flows,`flow`)} and ${S(i.faults,`fault`)}.`;return{tone:`warn`,title:`Minimising the failure of seed ${i.seed}`,detail:e}}if(!t)return{title:r?`Running`:`Checking the workload`};if(t===`stopped`)return{tone:`warn`,title:`Stopped`};if(`problem`in t)return{tone:`bad`,title:`The run did not finish`,detail:t.problem};if(e.errors.length>0)return{tone:`bad`,title:`The workload cannot run`};if(e.coverage?.gaps.length)return{tone:`bad`,title:`The seeds did not exercise the whole workload`};if(t.exit!==0)return{tone:`bad`,title:`The simulator ended with exit code ${t.exit}`};let a=r?.invariants??[],o=a.length?`${a.join(`, `)} held after every commit.`:`There is no @invariant, so only the built-in checkers ran.`;return{tone:`ok`,title:`${S(z(e),`seed`)} passed`,detail:o}}function ke(e,{seeds:t}){let n=[...e.seeds.values()].reduce((e,t)=>e+t.virtual_ms,0)/1e3;return`${h(z(e))} of ${S(t,`seed`)} passed, ${h(Math.round(n))} s simulated`}function B(e,{file:t,line:n,column:r,message:i},a){if(t===`workload.graphql`&&n&&a===e.request.workload)return{line:n,column:[...a.split(`
`)[n-1]??``].slice(0,(r??1)-1).join(``).length+1,message:i}}var V=re(`simulation.draft`),H=16e6,U=`Vivarium simulation</title>`,W=u(ne(V)??``),G=u({seeds:`100`,from:`1`,allow:``,migrates:!1}),K=u(void 0),q=u(void 0),J;function Y(e){W.value=e,se(V,e)}async function Ae(e){if(J)return;J=new AbortController;let n=Ee(e);K.value=n,q.value=void 0;let r={problem:`The connection ended before the run did.`};try{for await(let t of ye(e,J.signal))if(n=De(n,t),K.value=n,t.event===`failure`&&t.page&&(q.value={name:`${t.seed}.html`,html:t.page}),n.end)break}catch(e){r=t(e)?`stopped`:{problem:a(e)},X()}J=void 0,K.value={end:r,...n}}var X=()=>J?.abort();async function je(e){if(e.size>H)throw Error(`${e.name} is larger than ${p(H)}.`);let t=await e.text();if(!t.includes(U))throw Error(`${e.name} is not the report of a simulation. Open an .html file of sim-failures.`);q.value={name:e.name,html:t}}var Me={pass:`passed`,fail:`failed`,invalid:`invalid`,unknown:`no verdict`};function Ne({run:e,onFault:t,onReport:n}){let{tone:r,title:i,detail:a}=Oe(e),{start:o,failure:s,coverage:c}=e;return m(`div`,{class:`sheet sim-outcome`,role:`region`,"aria-label":`Outcome`,tabIndex:0,children:[m(`div`,{role:`status`,children:[m(`h2`,{class:r,children:i}),a&&m(`p`,{class:`muted`,children:a}),o?.generated&&m(`p`,{class:`muted`,children:`The workload has no steps, so generated operations run.`})]}),e.errors.length>0&&m(Pe,{run:e,onFault:t}),s&&m(Ie,{failure:s,onReport:()=>n(s)}),o&&m(Fe,{run:e,start:o}),c&&m(Le,{coverage:c})]})}function Pe({run:e,onFault:t}){return m(`ul`,{class:`errors all card`,"aria-label":`Errors`,children:e.errors.map((n,r)=>{let i=B(e,n,W.value),a=[n.file,n.line,n.column].filter(Boolean).join(`:`);return m(`li`,{children:[i?m(`button`,{type:`button`,class:`link mono`,onClick:()=>t(i),children:a}):a&&m(`span`,{class:`mono muted`,children:a}),m(`span`,{children:n.message})]},r)})})}function Fe({run:e,start:t}){let n=ke(e,t),r=(e,t)=>`Seed ${e}: ${t?Me[t.verdict]:`not run`}${t?.checker?` (${t.checker})`:``}`;return m(P,{title:`Seeds`,aside:m(`span`,{class:`muted`,children:n}),children:m(`div`,{class:`sim-seeds`,role:`img`,"aria-label":n,children:Array.from({length:t.seeds},(n,i)=>{let a=e.seeds.get(t.from+i);return m(`span`,{"data-verdict":a?.verdict,title:r(t.from+i,a)},i)})})})}function Ie({failure:e,onReport:t}){let{seed:n,story:r,plan:i,page:a}=e,[o,...s]=r.trimEnd().split(`
`);return m(P,{title:`Story`,children:[m(`p`,{class:`sim-headline`,children:o?.replace(/^FAIL /,``)}),s.length>0&&m(`pre`,{class:`sim-story`,children:s.map((e,t)=>m(`span`,{children:`${e.replace(/^ {2}/,``)}\n`},t))}),m(`p`,{class:`related`,children:[a&&m(`button`,{type:`button`,class:`run`,onClick:t,children:`Show the report`}),m(`button`,{type:`button`,class:`plain`,onClick:()=>g(`${n}.toml`,[i],`application/toml`),children:`Download the plan`}),a&&m(`button`,{type:`button`,class:`plain`,onClick:()=>g(`${n}.html`,[a],`text/html`),children:`Download the report`})]}),m(`p`,{class:`muted`,children:[m(`code`,{children:[`vivarium sim replay `,n,`.toml`]}),` repeats it exactly.`]})]})}function Le({coverage:e}){return m(P,{title:`Coverage`,children:[e.gaps.length>0&&m(`ul`,{class:`errors all`,"aria-label":`Gaps`,children:e.gaps.map(e=>m(`li`,{children:e},e))}),m(`div`,{class:`gridbox`,role:`region`,"aria-label":`Steps`,tabIndex:0,children:m(`table`,{class:`grid`,children:[m(`thead`,{children:m(`tr`,{children:[m(`th`,{children:`Step`}),m(`th`,{class:`number`,children:`Succeeded`}),m(`th`,{class:`number`,children:`Refused`}),m(`th`,{children:`Commonest refusal`})]})}),m(`tbody`,{children:e.steps.map(({name:e,succeeded:t,refused:n,refusal:r})=>m(`tr`,{children:[m(`td`,{class:`mono`,children:e}),m(`td`,{class:`number`,children:h(t)}),m(`td`,{class:`number`,children:h(n)}),m(`td`,{class:`wrap muted sim-refusal`,children:r})]},e))})]})})]})}var Re=`${_}/playground/report.html`;function ze({report:e}){let t=ae(!1),n=n=>{t.current||(t.current=!0,n.contentWindow?.postMessage(e.html,`*`))};return m(`iframe`,{class:`sim-frame`,title:`Report ${e.name}`,sandbox:`allow-scripts`,src:Re,onLoad:e=>n(e.currentTarget)})}var Be=c(`Outcome`,`Report`);function Ve({availability:e,view:t,onView:n,isWide:r,onWide:i,onFault:s}){let c=e=>e&&je(e).then(()=>n(`Report`),e=>f(a(e))),l=()=>{let e=Object.assign(document.createElement(`input`),{type:`file`,accept:`.html`});e.addEventListener(`change`,()=>c(e.files?.[0])),e.click()},u=({seed:e,page:t})=>{t&&q.value?.html!==t&&(q.value={name:`${e}.html`,html:t}),n(`Report`)},d=T(([e])=>c(e));le(`simulation`,[{name:`Open a saved report`,keywords:`simulation html failure`,act:l}],[]);let p=b(()=>q.value&&m(ze,{report:q.value},v()),[q.value]);return m(`div`,{class:`column grow sim-results`,"data-over":d||void 0,children:[m(`div`,{class:`bar`,children:[m(o,{label:`Results`,tabs:Be,value:t,onChange:n}),m(`span`,{class:`grow`}),t===`Report`&&p&&m(`button`,{type:`button`,class:`ghost sim-widen`,"aria-pressed":r,onClick:()=>i(!r),children:`Full width`}),m(`button`,{type:`button`,class:`ghost`,onClick:l,children:`Open a report`})]}),t===`Report`?p??m(He,{}):K.value?m(Ne,{run:K.value,onFault:s,onReport:u}):e?.reason?m(We,{reason:e.reason}):m(Ue,{})]})}function He(){return m(`div`,{class:`empty`,children:[m(`h2`,{children:`No report yet`}),m(`p`,{children:[`A report shows a failed run on a time axis. Open one that `,m(`code`,{children:`vivarium sim`}),` has saved in`,` `,m(`code`,{children:`sim-failures`}),`, or drop it here. It stays in this browser.`]})]})}function Ue(){return m(`div`,{class:`sheet sim-outcome`,role:`region`,"aria-label":`Outcome`,tabIndex:0,children:[m(`div`,{children:[m(`h2`,{children:`Test your application under faults`}),m(`p`,{class:`muted`,children:`Each seed runs the workload on a simulated cluster with this schema: concurrent clients, crashes, partitions and lost answers. Your records are neither read nor changed.`})]}),m(`dl`,{class:`sim-directives`,children:[m(`dt`,{children:`@setup`}),m(`dd`,{children:`A mutation that runs before the faults.`}),m(`dt`,{children:`@step(flow: "buy")`}),m(`dd`,{children:`A step of a flow. One client runs the steps in order.`}),m(`dt`,{children:`@export(as: "seen")`}),m(`dd`,{children:`Keeps a field's value for the later steps.`}),m(`dt`,{children:`@draw(min: 1, max: 3)`}),m(`dd`,{children:`Chooses a variable's value.`}),m(`dt`,{children:`@invariant(expr: "…")`}),m(`dd`,{children:`A query whose answer is checked after every commit.`})]})]})}function We({reason:e}){return m(`div`,{class:`sheet sim-outcome`,role:`region`,"aria-label":`Outcome`,tabIndex:0,children:[m(`div`,{children:[m(`h2`,{children:`Simulations cannot be started here`}),m(`p`,{class:`muted`,children:e.split("`").map((e,t)=>t%2?m(`code`,{children:e},t):e)})]}),m(`div`,{children:[m(`p`,{children:`Run the workload on your own machine, and open its report here:`}),m(`pre`,{children:`vivarium sim run schema.graphql workload.graphql`}),m(`button`,{type:`button`,class:`plain`,disabled:!W.value.trim(),onClick:()=>g(`workload.graphql`,[W.value]),children:`Download the workload`})]})]})}var Z=`sim-options`,Ge=2**32-1;function Ke({seedsMax:e,schemaDraft:t,onRun:n}){let{seeds:r,from:i,allow:a,migrates:o}=G.value,s=e=>{G.value={...G.value,...e}},c=e=>({value:G.value[e],onInput:t=>s({[e]:t.currentTarget.value})});return m(`form`,{id:Z,class:`bar wraps foot sim-options`,"aria-label":`Options of the run`,onSubmit:e=>{e.preventDefault(),n({workload:W.value,migrate:o?t:void 0,seeds:Number(r),from:Number(i),allow:a.split(/[\s,]+/).filter(Boolean)})},children:[m(`label`,{class:`check`,children:[`Seeds `,m(`input`,{type:`number`,required:!0,min:1,max:e,...c(`seeds`)})]}),m(`label`,{class:`check`,children:[`First seed `,m(`input`,{type:`number`,required:!0,min:0,max:Ge,...c(`from`)})]}),m(`label`,{class:`check sim-allow`,title:`Findings that you intend, separated by spaces`,children:[`Allow `,m(`input`,{class:`grow`,placeholder:`lost-update:Buy`,spellcheck:!1,...c(`allow`)})]}),t&&m(`label`,{class:`check`,children:[m(`input`,{type:`checkbox`,checked:o,onChange:()=>s({migrates:!o})}),`Migrate to the draft of the Schema page`]}),m(`button`,{type:`submit`,hidden:!0})]})}var Q=e=>({available:!1,reason:e,seedsMax:0});async function qe(){return d.value?ve().catch(e=>Q(a(e))):Q("They need an admin of `vivarium serve --dev` or `vivarium demo`.")}function Je(){let t=me(),r=n(qe,[d.value]).value,[i,a]=x(`Workload`),[o,s]=x(`Outcome`),[c,l]=x(!1);e(()=>X,[]),e(()=>{r?.reason&&a(`Results`)},[r?.reason]);let u=e=>{s(e),a(`Results`)},f=e=>{ie(()=>{a(`Workload`),l(!1)}),t.current&&e?C(t.current,he(t.current,e.line,e.column)):t.current?.focus()};return m(`div`,{class:`page`,children:[m(oe,{to:`editor`,focus:f}),m(_e,{id:`simulation`,panes:[{name:`Workload`,class:c&&o===`Report`?`sim-aside`:``,content:m(Ye,{editor:t,availability:r,onRun:e=>{u(`Outcome`),Ae(e)}})},{name:`Results`,content:m(Ve,{availability:r,view:o,isWide:c,onView:u,onWide:l,onFault:f})}],shown:i,onShow:a})]})}function $(){return document.forms.namedItem(Z)?.requestSubmit(),!0}function Ye({editor:e,availability:t,onRun:r}){let i=t?.available===!0,a=b(Te,[]),o=n(N).value?.sdl,s=Xe(e,i),c=K.value,l=b(()=>c?.errors.flatMap(e=>B(c,e,W.peek())??[]),[c?.errors]);M($,X);let u=c&&!c.end;return m(te,{children:[m(`div`,{class:`bar`,children:[m(`h1`,{class:`title sim-title grow`,children:`Simulation`}),m(`button`,{type:`button`,class:`ghost`,title:`Replace the text with operations for this schema`,disabled:!i||u,onClick:s,children:`Generate`}),m(`button`,{type:`button`,class:u?`run stop`:`run`,disabled:!i,onClick:u?X:$,children:[u?`Stop`:`Run`,` `,m(`kbd`,{class:`optional`,children:ce(y[u?`cancel`:`run`].key)})]})]}),m(`div`,{class:`grow`,children:m(de,{label:`Workload`,doc:W.peek(),language:a,keys:[{key:y.run.key,run:$}],onChange:Y,faults:l,view:e})}),i&&m(Ke,{seedsMax:t.seedsMax,schemaDraft:o,onRun:r})]})}function Xe(t,o){let s=n(async()=>i.value&&Ce(await ee()),[i.value]).value;e(()=>{t.current&&s&&E(t.current,s)},[s]);let c=o&&r.value.length>0,l=()=>W.peek().trim()===``,u=e=>f(a(e));e(()=>{c&&l()&&L().then(e=>t.current&&l()&&fe(t.current,e),u)},[c]);let d=e=>{let n=W.peek();t.current&&n!==e&&(w(t.current,e),n.trim()&&f(`The workload was replaced.`,{name:`Undo`,act:()=>t.current?w(t.current,n):Y(n)}))};return()=>c?L().then(d,u):f(`This database has no collections yet.`)}export{Je as default};