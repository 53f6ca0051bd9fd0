import{Bt as e,E as t,Fn as n,I as r,L as i,Nn as a,Qn as o,St as s,T as c,Tt as l,Ut as u,Vn as d,Yt as f,Zn as p,b as m,bt as h,ct as ee,dr as te,et as ne,gr as g,jt as _,n as re,nr as v,rr as y,t as ie,tr as ae,ur as oe,ut as se,wn as ce,x as b,xn as x,yt as le,zn as S}from"./app.js";import{$ as ue,C as de,J as fe,Q as pe,T as me,X as C,Y as he,Z as ge,at as _e,bn as w,mn as T,q as E,w as D}from"./Query.js";import{f as O,m as k,p as A,tt as j}from"./codemirror.js";import{t as M}from"./useRunKeys.js";import{loadDraft as N}from"./declared.js";import{t as P}from"./Card.js";var F=`/admin/simulation`,I={method:`POST`,headers:{"content-type":`application/json`}},ve=async()=>a((await n(F)).json());async function L(){let e=await n(`${F}/init`,{...I,body:`{}`});return(await a(e.json())).workload}async function*ye(e,t){let{body:r}=await n(F,{...I,signal:t,body:JSON.stringify(e)});r&&(yield*be(r))}async function*be(e){let[t,n]=[e.getReader(),new TextDecoder],r=``;for(let e=await a(t.read());!e.done;e=await a(t.read())){let t=(r+n.decode(e.value,{stream:!0})).split(`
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
`,R=A.VariableDefinition;Array.isArray(R)&&R.push(k(`Directive`));var Se=/^Variable "\$\w+" is never used/,Ce=e=>T(w(`${e}\n${xe}`)),we=(e,t,n)=>{let{state:r}=O(t,n,1);return r.kind!==`Directive`||r.prevState?.kind!==`VariableDefinition`?me(e,t,n):[{label:`draw`,info:e.getDirective(`draw`)?.description??void 0}]},Te=()=>[de({suggest:we,ignored:Se}),j.lineWrapping],Ee=e=>({request:e,errors:[],seeds:new Map});function De(e,t){switch(t.event){case`error`:return{...e,errors:[...e.errors,t]};case`start`:return{...e,start:t};case`seed`:return{...e,seeds:new Map(e.seeds).set(t.seed,t)};case`minimising`:return{...e,minimising:t};case`failure`:return{...e,failure:t};case`coverage`:return{...e,coverage:t};case`end`:return{...e,end:{exit:t.exit}};case`aborted`:return{...e,end:{problem:t.message}};default:return e}}var z=e=>[...e.seeds.values()].filter(e=>e.verdict===`pass`).length;function Oe(e){let{end:t,failure:n,start:r,minimising:i}=e;if(n?.of_vivarium)return{tone:`bad`,title:`Seed ${n.seed} found a fault of Vivarium`,detail:`Your application is not the cause. Please download the plan and report it.`};if(n)return{tone:`bad`,title:`Seed ${n.seed} failed`};if(!t&&i){let e=`Down to ${b(i.flows,`flow`)} and ${b(i.faults,`fault`)}.`;return{tone:`warn`,title:`Minimising the failure of seed ${i.seed}`,detail:e}}if(!t)return{title:r?`Running`:`Checking the workload`};if(t===`stopped`)return{tone:`warn`,title:`Stopped`};if(`problem`in t)return{tone:`bad`,title:`The run did not finish`,detail:t.problem};if(e.errors.length>0)return{tone:`bad`,title:`The workload cannot run`};if(e.coverage?.gaps.length)return{tone:`bad`,title:`The seeds did not exercise the whole workload`};if(t.exit!==0)return{tone:`bad`,title:`The simulator ended with exit code ${t.exit}`};let a=r?.invariants??[],o=a.length?`${a.join(`, `)} held after every commit.`:`There is no @invariant, so only the built-in checkers ran.`;return{tone:`ok`,title:`${b(z(e),`seed`)} passed`,detail:o}}function B(e,{seeds:t}){let n=[...e.seeds.values()].reduce((e,t)=>e+t.virtual_ms,0)/1e3;return`${m(z(e))} of ${b(t,`seed`)} passed, ${m(Math.round(n))} s simulated`}function V(e,{file:t,line:n,column:r,message:i},a){if(t===`workload.graphql`&&n&&a===e.request.workload)return{line:n,column:[...a.split(`
`)[n-1]??``].slice(0,(r??1)-1).join(``).length+1,message:i}}var H=te(`simulation.draft`),U=16e6,ke=`Vivarium simulation</title>`,W=p(ee(H)??``),G=p({seeds:`100`,from:`1`,allow:``,migrates:!1}),K=p(void 0),q=p(void 0),J;function Y(e){W.value=e,se(H,e)}async function Ae(e){if(J)return;J=new AbortController;let t=Ee(e);K.value=t,q.value=void 0;let n={problem:`The connection ended before the run did.`};try{for await(let n of ye(e,J.signal))if(t=De(t,n),K.value=t,n.event===`failure`&&n.page&&(q.value={name:`${n.seed}.html`,html:n.page}),t.end)break}catch(e){n=S(e)?`stopped`:{problem:d(e)},X()}J=void 0,K.value={end:n,...t}}var X=()=>J?.abort();async function je(e){if(e.size>U)throw Error(`${e.name} is larger than ${c(U)}.`);let t=await e.text();if(!t.includes(ke))throw Error(`${e.name} is not the report of a simulation. Open an .html file of sim-failures.`);q.value={name:e.name,html:t}}var Me={pass:`passed`,fail:`failed`,invalid:`invalid`,unknown:`no verdict`};function Ne({run:e,onFault:t,onReport:n}){let{tone:r,title:i,detail:a}=Oe(e),{start:o,failure:s,coverage:c}=e;return l(`div`,{class:`sheet sim-outcome`,role:`region`,"aria-label":`Outcome`,tabIndex:0,children:[l(`div`,{role:`status`,children:[l(`h2`,{class:r,children:i}),a&&l(`p`,{class:`muted`,children:a}),o?.generated&&l(`p`,{class:`muted`,children:`The workload has no steps, so generated operations run.`})]}),e.errors.length>0&&l(Pe,{run:e,onFault:t}),s&&l(Ie,{failure:s,onReport:()=>n(s)}),o&&l(Fe,{run:e,start:o}),c&&l(Le,{coverage:c})]})}function Pe({run:e,onFault:t}){return l(`ul`,{class:`errors all card`,"aria-label":`Errors`,children:e.errors.map((n,r)=>{let i=V(e,n,W.value),a=[n.file,n.line,n.column].filter(Boolean).join(`:`);return l(`li`,{children:[i?l(`button`,{type:`button`,class:`link mono`,onClick:()=>t(i),children:a}):a&&l(`span`,{class:`mono muted`,children:a}),l(`span`,{children:n.message})]},r)})})}function Fe({run:e,start:t}){let n=B(e,t),r=(e,t)=>`Seed ${e}: ${t?Me[t.verdict]:`not run`}${t?.checker?` (${t.checker})`:``}`;return l(P,{title:`Seeds`,aside:l(`span`,{class:`muted`,children:n}),children:l(`div`,{class:`sim-seeds`,role:`img`,"aria-label":n,children:Array.from({length:t.seeds},(n,i)=>{let a=e.seeds.get(t.from+i);return l(`span`,{"data-verdict":a?.verdict,title:r(t.from+i,a)},i)})})})}function Ie({failure:e,onReport:t}){let{seed:n,story:r,plan:i,page:a}=e,[o,...s]=r.trimEnd().split(`
`);return l(P,{title:`Story`,children:[l(`p`,{class:`sim-headline`,children:o?.replace(/^FAIL /,``)}),s.length>0&&l(`pre`,{class:`sim-story`,children:s.map((e,t)=>l(`span`,{children:`${e.replace(/^ {2}/,``)}\n`},t))}),l(`p`,{class:`related`,children:[a&&l(`button`,{type:`button`,class:`run`,onClick:t,children:`Show the report`}),l(`button`,{type:`button`,class:`plain`,onClick:()=>h(`${n}.toml`,[i],`application/toml`),children:`Download the plan`}),a&&l(`button`,{type:`button`,class:`plain`,onClick:()=>h(`${n}.html`,[a],`text/html`),children:`Download the report`})]}),l(`p`,{class:`muted`,children:[l(`code`,{children:[`vivarium sim replay `,n,`.toml`]}),` repeats it exactly.`]})]})}function Le({coverage:e}){return l(P,{title:`Coverage`,children:[e.gaps.length>0&&l(`ul`,{class:`errors all`,"aria-label":`Gaps`,children:e.gaps.map(e=>l(`li`,{children:e},e))}),l(`div`,{class:`gridbox`,role:`region`,"aria-label":`Steps`,tabIndex:0,children:l(`table`,{class:`grid`,children:[l(`thead`,{children:l(`tr`,{children:[l(`th`,{children:`Step`}),l(`th`,{class:`number`,children:`Succeeded`}),l(`th`,{class:`number`,children:`Refused`}),l(`th`,{children:`Commonest refusal`})]})}),l(`tbody`,{children:e.steps.map(({name:e,succeeded:t,refused:n,refusal:r})=>l(`tr`,{children:[l(`td`,{class:`mono`,children:e}),l(`td`,{class:`number`,children:m(t)}),l(`td`,{class:`number`,children:m(n)}),l(`td`,{class:`wrap muted sim-refusal`,children:r})]},e))})]})})]})}var Re=`${oe}/playground/report.html`;function ze({report:e}){let t=ae(!1),n=n=>{t.current||(t.current=!0,n.contentWindow?.postMessage(e.html,`*`))};return l(`iframe`,{class:`sim-frame`,title:`Report ${e.name}`,sandbox:`allow-scripts`,src:Re,onLoad:e=>n(e.currentTarget)})}var Be=i(`Outcome`,`Report`);function Ve({availability:e,view:t,onView:n,isWide:i,onWide:a,onFault:o}){let c=e=>e&&je(e).then(()=>n(`Report`),e=>s(d(e))),u=()=>{let e=Object.assign(document.createElement(`input`),{type:`file`,accept:`.html`});e.addEventListener(`change`,()=>c(e.files?.[0])),e.click()},f=({seed:e,page:t})=>{t&&q.value?.html!==t&&(q.value={name:`${e}.html`,html:t}),n(`Report`)},p=E(([e])=>c(e));le(`simulation`,[{name:`Open a saved report`,keywords:`simulation html failure`,act:u}],[]);let m=y(()=>q.value&&l(ze,{report:q.value},ne()),[q.value]);return l(`div`,{class:`column grow sim-results`,"data-over":p||void 0,children:[l(`div`,{class:`bar`,children:[l(r,{label:`Results`,tabs:Be,value:t,onChange:n}),l(`span`,{class:`grow`}),t===`Report`&&m&&l(`button`,{type:`button`,class:`ghost sim-widen`,"aria-pressed":i,onClick:()=>a(!i),children:`Full width`}),l(`button`,{type:`button`,class:`ghost`,onClick:u,children:`Open a report`})]}),t===`Report`?m??l(He,{}):K.value?l(Ne,{run:K.value,onFault:o,onReport:f}):e?.reason?l(We,{reason:e.reason}):l(Ue,{})]})}function He(){return l(`div`,{class:`empty`,children:[l(`h2`,{children:`No report yet`}),l(`p`,{children:[`A report shows a failed run on a time axis. Open one that `,l(`code`,{children:`vivarium sim`}),` has saved in`,` `,l(`code`,{children:`sim-failures`}),`, or drop it here. It stays in this browser.`]})]})}function Ue(){return l(`div`,{class:`sheet sim-outcome`,role:`region`,"aria-label":`Outcome`,tabIndex:0,children:[l(`div`,{children:[l(`h2`,{children:`Test your application under faults`}),l(`p`,{class:`muted`,children:`Each seed runs the workload on a simulated cluster with this schema: concurrent clients, crashes, partitions and lost answers. Your records are neither read nor changed.`})]}),l(`dl`,{class:`sim-directives`,children:[l(`dt`,{children:`@setup`}),l(`dd`,{children:`A mutation that runs before the faults.`}),l(`dt`,{children:`@step(flow: "buy")`}),l(`dd`,{children:`A step of a flow. One client runs the steps in order.`}),l(`dt`,{children:`@export(as: "seen")`}),l(`dd`,{children:`Keeps a field's value for the later steps.`}),l(`dt`,{children:`@draw(min: 1, max: 3)`}),l(`dd`,{children:`Chooses a variable's value.`}),l(`dt`,{children:`@invariant(expr: "…")`}),l(`dd`,{children:`A query whose answer is checked after every commit.`})]})]})}function We({reason:e}){return l(`div`,{class:`sheet sim-outcome`,role:`region`,"aria-label":`Outcome`,tabIndex:0,children:[l(`div`,{children:[l(`h2`,{children:`Simulations cannot be started here`}),l(`p`,{class:`muted`,children:e.split("`").map((e,t)=>t%2?l(`code`,{children:e},t):e)})]}),l(`div`,{children:[l(`p`,{children:`Run the workload on your own machine, and open its report here:`}),l(`pre`,{children:`vivarium sim run schema.graphql workload.graphql`}),l(`button`,{type:`button`,class:`plain`,disabled:!W.value.trim(),onClick:()=>h(`workload.graphql`,[W.value]),children:`Download the workload`})]})]})}var Z=`sim-options`,Ge=2**32-1;function Ke({seedsMax:e,schemaDraft:t,onRun:n}){let{seeds:r,from:i,allow:a,migrates:o}=G.value,s=e=>{G.value={...G.value,...e}},c=e=>({value:G.value[e],onInput:t=>s({[e]:t.currentTarget.value})});return l(`form`,{id:Z,class:`bar wraps foot sim-options`,"aria-label":`Options of the run`,onSubmit:e=>{e.preventDefault(),n({workload:W.value,migrate:o?t:void 0,seeds:Number(r),from:Number(i),allow:a.split(/[\s,]+/).filter(Boolean)})},children:[l(`label`,{class:`check`,children:[`Seeds `,l(`input`,{type:`number`,required:!0,min:1,max:e,...c(`seeds`)})]}),l(`label`,{class:`check`,children:[`First seed `,l(`input`,{type:`number`,required:!0,min:0,max:Ge,...c(`from`)})]}),l(`label`,{class:`check sim-allow`,title:`Findings that you intend, separated by spaces`,children:[`Allow `,l(`input`,{class:`grow`,placeholder:`lost-update:Buy`,spellcheck:!1,...c(`allow`)})]}),t&&l(`label`,{class:`check`,children:[l(`input`,{type:`checkbox`,checked:o,onChange:()=>s({migrates:!o})}),`Migrate to the draft of the Schema page`]}),l(`button`,{type:`submit`,hidden:!0})]})}var Q=e=>({available:!1,reason:e,seedsMax:0});async function qe(){return u.value?ve().catch(e=>Q(d(e))):Q("They need an admin of `vivarium serve --dev` or `vivarium demo`.")}function Je(){let e=he(),n=t(qe,[u.value]).value,[r,i]=v(`Workload`),[a,s]=v(`Outcome`),[c,d]=v(!1);o(()=>X,[]),o(()=>{n?.reason&&i(`Results`)},[n?.reason]);let f=e=>{s(e),i(`Results`)},p=t=>{re(()=>{i(`Workload`),d(!1)}),e.current&&t?ue(e.current,ge(e.current,t.line,t.column)):e.current?.focus()};return l(`div`,{class:`page`,children:[l(ie,{to:`editor`,focus:p}),l(_e,{id:`simulation`,panes:[{name:`Workload`,class:c&&a===`Report`?`sim-aside`:``,content:l(Ye,{editor:e,availability:n,onRun:e=>{f(`Outcome`),Ae(e)}})},{name:`Results`,content:l(Ve,{availability:n,view:a,isWide:c,onView:f,onWide:d,onFault:p})}],shown:r,onShow:i})]})}function $(){return document.forms.namedItem(Z)?.requestSubmit(),!0}function Ye({editor:e,availability:n,onRun:r}){let i=n?.available===!0,a=y(Te,[]),o=t(N).value?.sdl,s=Xe(e,i),c=K.value,u=y(()=>c?.errors.flatMap(e=>V(c,e,W.peek())??[]),[c?.errors]);M($,X);let d=c&&!c.end;return l(g,{children:[l(`div`,{class:`bar`,children:[l(`h1`,{class:`title sim-title grow`,children:`Simulation`}),l(`button`,{type:`button`,class:`ghost`,title:`Replace the text with operations for this schema`,disabled:!i||d,onClick:s,children:`Generate`}),l(`button`,{type:`button`,class:d?`run stop`:`run`,disabled:!i,onClick:d?X:$,children:[d?`Stop`:`Run`,` `,l(`kbd`,{class:`optional`,children:ce(x[d?`cancel`:`run`].key)})]})]}),l(`div`,{class:`grow`,children:l(fe,{label:`Workload`,doc:W.peek(),language:a,keys:[{key:x.run.key,run:$}],onChange:Y,faults:u,view:e})}),i&&l(Ke,{seedsMax:n.seedsMax,schemaDraft:o,onRun:r})]})}function Xe(n,r){let i=t(async()=>e.value&&Ce(await f()),[e.value]).value;o(()=>{n.current&&i&&D(n.current,i)},[i]);let a=r&&_.value.length>0,c=()=>W.peek().trim()===``,l=e=>s(d(e));o(()=>{a&&c()&&L().then(e=>n.current&&c()&&pe(n.current,e),l)},[a]);let u=e=>{let t=W.peek();n.current&&t!==e&&(C(n.current,e),t.trim()&&s(`The workload was replaced.`,{name:`Undo`,act:()=>n.current?C(n.current,t):Y(t)}))};return()=>a?L().then(u,l):s(`This database has no collections yet.`)}export{Je as default};