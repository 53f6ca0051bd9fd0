import{Dr as e,Et as o,Gn as d,Gt as v,Ht as i,I as a,L as t,Mt as s,Nr as c,Nt as l,On as u,Or as n,Ot as f,Pt as N,Qn as m,T,Tn as g,Tt as ee,V,Zt as te,at,b,hr as re,mr as y,mt as r,n as D,pr as S,qn as C,t as w,tr as h,vr as E,x,yr as O}from"./app.js";import{A as ie,C as ae,G as oe,Ht as k,J,Jt as se,K as ce,T as le,W as ue,X as de,Y as et,Z as tt,rt,w as nt}from"./Query.js";import{h as it,m as ne,p as ot,pt as j}from"./codemirror.js";import{t as M}from"./useRunKeys.js";import{p}from"./declared.js";import{t as P}from"./Card.js";import{t as F}from"./drafts.js";var I=`/admin/simulation`,L={method:`POST`,headers:{"content-type":`application/json`}},st=async()=>d((await C(I)).json());async function R(){let e=await C(`${I}/init`,{...L,body:`{}`});return(await d(e.json())).workload}async function*ct(e,t){let{body:n}=await C(I,{...L,signal:t,body:JSON.stringify(e)});n&&(yield*lt(n))}async function*lt(e){let[t,n]=[e.getReader(),new TextDecoder],r=``;for(let e=await d(t.read());!e.done;e=await d(t.read())){let t=(r+n.decode(e.value,{stream:!0})).split(`
`);r=t.pop()??``;for(let e of t)e&&(yield JSON.parse(e))}}var ut=`"Runs before the faults, in file order, as admin."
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
`,z=ne.VariableDefinition;Array.isArray(z)&&z.push(it(`Directive`));var dt=/^Variable "\$\w+" is never used/,en=e=>k(se(`${e}
${ut}`)),tn=(e,t,n)=>{let{state:r}=ot(t,n,1);return r.kind!==`Directive`||r.prevState?.kind!==`VariableDefinition`?le(e,t,n):[{label:`draw`,info:e.getDirective(`draw`)?.description??void 0}]},nn=()=>[ae({suggest:tn,ignored:dt}),j.lineWrapping],rn=e=>({request:e,errors:[],seeds:new Map});function an(e,t){switch(t.event){case`error`:return{...e,errors:[...e.errors,t]};case`start`:return{...e,start:t};case`seed`:return{...e,seeds:new Map(e.seeds).set(t.seed,t)};case`minimising`:return{...e,minimising:t};case`failure`:return{...e,failure:t};case`coverage`:return{...e,coverage:t};case`end`:return{...e,end:{exit:t.exit}};case`aborted`:return{...e,end:{problem:t.message}};default:return e}}var B=e=>[...e.seeds.values()].filter(e=>e.verdict===`pass`).length;function on({start:e,request:{allow:t}}){let n=e?.invariants??[],r=n.filter(e=>!t.some(t=>t===`invariant`||t.endsWith(`:${e}`)));return[n.length===0&&`There is no @invariant, so only the built-in checkers ran.`,r.length>0&&`${r.join(`, `)} held at every check.`,t.length>0&&`These findings were allowed, and may have occurred: ${t.join(`, `)}.`].filter(Boolean).join(` `)}function sn(e,{seeds:t}){let n=[...e.seeds.values()].reduce((e,t)=>e+t.virtual_ms,0)/1e3;return`${b(B(e))} of ${x(t,`seed`)} passed, ${b(Math.round(n))} s simulated`}function _(e,{file:t,line:n,column:r,message:i},a){if(t===`workload.graphql`&&n&&a===e.request.workload)return{line:n,column:[...a.split(`
`)[n-1]??``].slice(0,(r??1)-1).join(``).length+1,message:i}}var H=new F(`simulation`),U=16e6,cn=`Vivarium simulation</title>`,W=S(H.read()??r(n(`simulation.draft`))??``),G=S({seeds:`100`,from:`1`,allow:``,migrates:!1}),K=S(void 0),q=S(void 0),A;function Y(e){W.value=e,H.write(e)}async function ln(e){if(A)return;A=new AbortController;let t={...rn(e),schemaVersion:N.value?.schema.version};K.value=t,q.value=void 0;let n={problem:`The connection ended before the run did.`};try{for await(let n of ct(e,A.signal))if(t=an(t,n),K.value=t,n.event===`failure`&&n.page&&(q.value={name:`${n.seed}.html`,html:n.page}),t.end)break}catch(e){n=m(e)?`stopped`:{problem:h(e)},X()}A=void 0,K.value={end:n,...t}}var X=()=>A?.abort();async function un(e){if(e.size>U)throw Error(`${e.name} is larger than ${T(U)}.`);let t=await e.text();if(!t.includes(cn))throw Error(`${e.name} is not the report of a simulation. Open an .html file of sim-failures.`);q.value={name:e.name,html:t}}var dn={pass:`passed`,fail:`failed`,invalid:`invalid`,unknown:`no verdict`};function er({run:e,onFault:t,onReport:n}){let{tone:r,title:i,detail:a}=function(e){let{end:t,failure:n,start:r,minimising:i}=e;if(n?.of_vivarium)return{tone:`bad`,title:`Seed ${n.seed} found a fault of Vivarium`,detail:`Your application is not the cause. Please download the plan and report it.`};if(n)return{tone:`bad`,title:`Seed ${n.seed} failed`};if(!t&&i){let e=`Down to ${x(i.flows,`flow`)} and ${x(i.faults,`fault`)}.`;return{tone:`warn`,title:`Minimising the failure of seed ${i.seed}`,detail:e}}return t?t===`stopped`?{tone:`warn`,title:`Stopped`}:`problem`in t?{tone:`bad`,title:`The run did not finish`,detail:t.problem}:e.errors.length>0?{tone:`bad`,title:`The workload cannot run`}:e.coverage?.gaps.length?{tone:`bad`,title:`The seeds did not exercise the whole workload`}:t.exit===0?{tone:`ok`,title:`${x(B(e),`seed`)} passed`,detail:on(e)}:{tone:`bad`,title:`The simulator ended with exit code ${t.exit}`}:{title:r?`Running`:`Checking the workload`}}(e),{start:o,failure:c,coverage:l}=e,u=tr(e);return s(`div`,{class:`sheet sim-outcome`,role:`region`,"aria-label":`Outcome`,tabIndex:0,children:[s(`div`,{role:`status`,children:[s(`h2`,{class:r,children:i}),a&&s(`p`,{class:`muted`,children:a}),u&&s(`p`,{class:`warn`,children:`The workload, the schema or its draft has changed since this run began.`}),o?.generated&&s(`p`,{class:`muted`,children:`The workload has no steps, so generated operations run.`})]}),e.errors.length>0&&s(nr,{run:e,onFault:t}),c&&s(ir,{failure:c,onReport:()=>n(c)}),o&&s(rr,{run:e,start:o}),l&&s(ar,{coverage:l})]})}function tr({request:{workload:e,migrate:t},schemaVersion:n}){let{value:r}=V(async()=>t&&t!==(await p())?.sdl,[t]);return r===!0||e!==W.value||n!==N.value?.schema.version}function nr({run:e,onFault:t}){return s(`ul`,{class:`errors all card`,"aria-label":`Errors`,children:e.errors.map((n,r)=>{let i=_(e,n,W.value),a=[n.file,n.line,n.column].filter(Boolean).join(`:`);return s(`li`,{children:[i?s(`button`,{type:`button`,class:`link mono`,onClick:()=>t(i),children:a}):a&&s(`span`,{class:`mono muted`,children:a}),s(`span`,{children:n.message})]},r)})})}function rr({run:e,start:t}){let n=sn(e,t);return s(P,{title:`Seeds`,aside:s(`span`,{class:`muted`,children:n}),children:s(`div`,{class:`sim-seeds`,role:`img`,"aria-label":n,children:Array.from({length:t.seeds},(n,r)=>{let i=e.seeds.get(t.from+r);return s(`span`,{"data-verdict":i?.verdict,title:((e,t)=>`Seed ${e}: ${t?dn[t.verdict]:`not run`}${t?.checker?` (${t.checker})`:``}`)(t.from+r,i)},r)})})})}function ir({failure:e,onReport:t}){let{seed:n,story:r,plan:i,page:a}=e,[c,...l]=r.trimEnd().split(`
`);return s(P,{title:`Trace`,children:[s(`p`,{class:`sim-headline`,children:c}),l.length>0&&s(`pre`,{class:`sim-story`,children:l.map((e,t)=>s(`span`,{children:`${e.replace(/^ {2}/,``)}
`},t))}),s(`p`,{class:`related`,children:[a&&s(`button`,{type:`button`,class:`run`,onClick:t,children:`Show the report`}),s(`button`,{type:`button`,class:`plain`,onClick:()=>o(`${n}.toml`,[i],`application/toml`),children:`Download the plan`}),a&&s(`button`,{type:`button`,class:`plain`,onClick:()=>o(`${n}.html`,[a],`text/html`),children:`Download the report`})]}),s(`p`,{class:`muted`,children:[s(`code`,{children:[`vivarium sim replay `,n,`.toml`]}),` repeats it exactly.`]})]})}function ar({coverage:e}){return s(P,{title:`Coverage`,children:[e.gaps.length>0&&s(`ul`,{class:`errors all`,"aria-label":`Gaps`,children:e.gaps.map(e=>s(`li`,{children:e},e))}),s(`div`,{class:`gridbox`,role:`region`,"aria-label":`Steps`,tabIndex:0,children:s(`table`,{class:`grid`,children:[s(`thead`,{children:s(`tr`,{children:[s(`th`,{children:`Step`}),s(`th`,{class:`number`,children:`Succeeded`}),s(`th`,{class:`number`,children:`Rejected`}),s(`th`,{children:`Most common error`})]})}),s(`tbody`,{children:e.steps.map(({name:e,succeeded:t,refused:n,refusal:r})=>s(`tr`,{children:[s(`td`,{class:`mono`,children:e}),s(`td`,{class:`number`,children:b(t)}),s(`td`,{class:`number`,children:b(n)}),s(`td`,{class:`wrap muted sim-refusal`,children:r})]},e))})]})})]})}var or=`${e}/playground/report.html`;function sr({report:e}){let t=re(!1),n=n=>{t.current||(t.current=!0,n.contentWindow?.postMessage(e.html,`*`))};return s(`iframe`,{class:`sim-frame`,title:`Report ${e.name}`,sandbox:`allow-scripts`,src:or,onLoad:e=>n(e.currentTarget)})}var cr=t(`Outcome`,`Report`);function lr({availability:e,view:t,onView:n,isWide:r,onWide:i,onFault:o}){let c=e=>e&&un(e).then(()=>n(`Report`),e=>f(h(e))),l=()=>{let e=Object.assign(document.createElement(`input`),{type:`file`,accept:`.html`});e.addEventListener(`change`,()=>c(e.files?.[0])),e.click()},u=({seed:e,page:t})=>{t&&q.value?.html!==t&&(q.value={name:`${e}.html`,html:t}),n(`Report`)},d=ue(([e])=>c(e));ee(`simulation`,[{name:`Open a saved report`,keywords:`simulation html failure`,act:l}],[]);let N=y(()=>q.value&&s(sr,{report:q.value},at()),[q.value]);return s(`div`,{class:`column grow sim-results`,"data-over":d||void 0,children:[s(`div`,{class:`bar`,children:[s(a,{label:`Results`,tabs:cr,value:t,onChange:n}),s(`span`,{class:`grow`}),t===`Report`&&N&&s(`button`,{type:`button`,class:`ghost sim-widen`,"aria-pressed":r,onClick:()=>i(!r),children:`Full width`}),s(`button`,{type:`button`,class:`ghost`,onClick:l,children:`Open a report`})]}),t===`Report`?N??s(ur,{}):K.value?s(er,{run:K.value,onFault:o,onReport:u}):e?.reason?s(ei,{reason:e.reason}):s(dr,{})]})}function ur(){return s(`div`,{class:`empty`,children:[s(`h2`,{children:`No report yet`}),s(`p`,{children:[`A report shows a failed run on a time axis. Open one that `,s(`code`,{children:`vivarium sim`}),` has saved in`,` `,s(`code`,{children:`sim-failures`}),`, or drop it here. It stays in this browser.`]})]})}function dr(){return s(`div`,{class:`sheet sim-outcome`,role:`region`,"aria-label":`Outcome`,tabIndex:0,children:[s(`div`,{children:[s(`h2`,{children:`Test your application under faults`}),s(`p`,{class:`muted`,children:`Each seed runs the workload on a simulated cluster with this schema: concurrent clients, crashes, partitions and lost responses. Your records are neither read nor changed.`})]}),s(`dl`,{class:`sim-directives`,children:[s(`dt`,{children:`@setup`}),s(`dd`,{children:`A mutation that runs before the faults.`}),s(`dt`,{children:`@step(flow: "buy")`}),s(`dd`,{children:`A step of a flow. One client runs the steps in order.`}),s(`dt`,{children:`@export(as: "seen")`}),s(`dd`,{children:`Keeps a field's value for the later steps.`}),s(`dt`,{children:`@draw(min: 1, max: 3)`}),s(`dd`,{children:`Chooses a variable's value.`}),s(`dt`,{children:`@invariant(expr: "…")`}),s(`dd`,{children:`A query whose result is checked after every commit.`})]})]})}function ei({reason:e}){return s(`div`,{class:`sheet sim-outcome`,role:`region`,"aria-label":`Outcome`,tabIndex:0,children:[s(`div`,{children:[s(`h2`,{children:`Simulations cannot be started here`}),s(`p`,{class:`muted`,children:s(ie,{text:e})})]}),s(`div`,{children:[s(`p`,{children:`Run the workload on your own machine, and open its report here:`}),s(`pre`,{children:`vivarium sim run schema.graphql workload.graphql`}),s(`button`,{type:`button`,class:`plain`,disabled:!W.value.trim(),onClick:()=>o(`workload.graphql`,[W.value]),children:`Download the workload`})]})]})}var Z=`sim-options`,ti=2**32-1;function ni({seedsMax:e,schemaDraft:t,onRun:n}){let{seeds:r,from:i,allow:a,migrates:o}=G.value,c=e=>{G.value={...G.value,...e}},l=e=>({value:G.value[e],onInput:t=>c({[e]:t.currentTarget.value})});return s(`form`,{id:Z,class:`bar wraps foot sim-options`,"aria-label":`Options of the run`,onSubmit:e=>{e.preventDefault(),n({workload:W.value,migrate:o?t:void 0,seeds:Number(r),from:Number(i),allow:a.split(/[\s,]+/).filter(Boolean)})},children:[s(`label`,{class:`check`,children:[`Seeds `,s(`input`,{type:`number`,required:!0,min:1,max:e,...l(`seeds`)})]}),s(`label`,{class:`check`,children:[`First seed `,s(`input`,{type:`number`,required:!0,min:0,max:ti,...l(`from`)})]}),s(`label`,{class:`check sim-allow`,title:`Findings that you intend, separated by spaces`,children:[`Allow `,s(`input`,{class:`grow`,placeholder:`lost-update:Buy`,spellcheck:!1,...l(`allow`)})]}),t&&s(`label`,{class:`check`,children:[s(`input`,{type:`checkbox`,checked:o,onChange:()=>c({migrates:!o})}),`Migrate to the draft of the Schema page`]}),s(`button`,{type:`submit`,hidden:!0})]})}var Q=e=>({available:!1,reason:e,seedsMax:0});async function ri(){return v.value?st().catch(e=>Q(h(e))):Q("They need an admin of `vivarium serve --dev` or `vivarium demo`.")}function ii(){let e=ce(),t=V(ri,[v.value]).value,[n,r]=E(`Workload`),[i,a]=E(`Outcome`),[o,c]=E(!1);O(()=>X,[]),O(()=>{t?.reason&&r(`Results`)},[t?.reason]);let l=e=>{a(e),r(`Results`)},u=t=>{D(()=>{r(`Workload`),c(!1)}),e.current&&t?tt(e.current,et(e.current,t.line,t.column)):e.current?.focus()};return s(`div`,{class:`page`,children:[s(w,{to:`editor`,focus:u}),s(rt,{id:`simulation`,panes:[{name:`Workload`,class:o&&i===`Report`?`sim-aside`:``,content:s(ai,{editor:e,availability:t,onRun:e=>{l(`Outcome`),ln(e)}})},{name:`Results`,content:s(lr,{availability:t,view:i,isWide:o,onView:l,onWide:c,onFault:u})}],shown:n,onShow:r})]})}function $(){return document.forms.namedItem(Z)?.requestSubmit(),!0}function ai({editor:e,availability:t,onRun:n}){let r=t?.available===!0,a=y(nn,[]),o=V(p).value?.sdl,d=function(e,t){let n=V(async()=>i.value&&en(await te()),[i.value]).value;O(()=>{e.current&&n&&nt(e.current,n)},[n]);let r=t&&l.value.length>0,a=()=>W.peek().trim()===``,o=e=>f(h(e));O(()=>{r&&a()&&R().then(t=>e.current&&a()&&de(e.current,t),o)},[r]);let s=t=>{let n=W.peek();e.current&&n!==t&&(J(e.current,t),n.trim()&&f(`The workload was replaced.`,{name:`Undo`,act:()=>e.current?J(e.current,n):Y(n),applies:()=>W.value===t}))};return()=>r?R().then(s,o):f(`This database has no collections yet.`)}(e,r),N=K.value,m=y(()=>N?.errors.flatMap(e=>_(N,e,W.peek())??[]),[N?.errors]);M($,X);let T=N&&!N.end;return s(c,{children:[s(`div`,{class:`bar`,children:[s(`h1`,{class:`title sim-title grow`,children:`Simulation`}),s(`button`,{type:`button`,class:`ghost`,title:`Replace the text with operations for this schema`,disabled:!r||T,onClick:d,children:`Generate`}),s(`button`,{type:`button`,class:T?`run stop`:`run`,disabled:!r,onClick:T?X:$,children:[T?`Stop`:`Run`,` `,s(`kbd`,{class:`optional`,children:u(g[T?`cancel`:`run`].key)})]})]}),s(`div`,{class:`grow`,children:s(oe,{label:`Workload`,doc:W.peek(),language:a,keys:[{key:g.run.key,run:$}],onChange:Y,faults:m,view:e})}),r&&s(ni,{seedsMax:t.seedsMax,schemaDraft:o,onRun:n})]})}export{ii as default};