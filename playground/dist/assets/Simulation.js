import{Ar as a,Dn as u,Dt as C,Gn as l,I as i,L as e,Mt as o,Nt as s,Qn as c,T,Tr as t,Tt as d,Un as f,V,Vt as m,Wt as h,Xt as ee,Yn as te,at as g,b,dr as v,fr as y,gr as _,hr as D,jt as S,n as ne,pt as n,t as w,ur as r,wn as E,wr as re,wt as ie,x}from"./app.js";import{C as ae,G as oe,J as se,T as ce,U as le,Vt as ue,W as de,X as et,Y as tt,nt,q,qt as rt,w as it}from"./Query.js";import{h as at,m as ot,p,pt as A}from"./codemirror.js";import{t as j}from"./useRunKeys.js";import{p as M}from"./declared.js";import{t as N}from"./Card.js";import{t as P}from"./drafts.js";var F=`/admin/simulation`,I={method:`POST`,headers:{"content-type":`application/json`}},st=async()=>f((await l(F)).json());async function L(){let e=await l(`${F}/init`,{...I,body:`{}`});return(await f(e.json())).workload}async function*ct(e,t){let{body:n}=await l(F,{...I,signal:t,body:JSON.stringify(e)});n&&(yield*lt(n))}async function*lt(e){let[t,n]=[e.getReader(),new TextDecoder],r=``;for(let e=await f(t.read());!e.done;e=await f(t.read())){let t=(r+n.decode(e.value,{stream:!0})).split(`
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
`,R=ot.VariableDefinition;Array.isArray(R)&&R.push(at(`Directive`));var dt=/^Variable "\$\w+" is never used/,en=e=>ue(rt(`${e}
${ut}`)),tn=(e,t,n)=>{let{state:r}=p(t,n,1);return r.kind!==`Directive`||r.prevState?.kind!==`VariableDefinition`?ce(e,t,n):[{label:`draw`,info:e.getDirective(`draw`)?.description??void 0}]},nn=()=>[ae({suggest:tn,ignored:dt}),A.lineWrapping],rn=e=>({request:e,errors:[],seeds:new Map});function an(e,t){switch(t.event){case`error`:return{...e,errors:[...e.errors,t]};case`start`:return{...e,start:t};case`seed`:return{...e,seeds:new Map(e.seeds).set(t.seed,t)};case`minimising`:return{...e,minimising:t};case`failure`:return{...e,failure:t};case`coverage`:return{...e,coverage:t};case`end`:return{...e,end:{exit:t.exit}};case`aborted`:return{...e,end:{problem:t.message}};default:return e}}var z=e=>[...e.seeds.values()].filter(e=>e.verdict===`pass`).length;function on(e,{seeds:t}){let n=[...e.seeds.values()].reduce((e,t)=>e+t.virtual_ms,0)/1e3;return`${b(z(e))} of ${x(t,`seed`)} passed, ${b(Math.round(n))} s simulated`}function B(e,{file:t,line:n,column:r,message:i},a){if(t===`workload.graphql`&&n&&a===e.request.workload)return{line:n,column:[...a.split(`
`)[n-1]??``].slice(0,(r??1)-1).join(``).length+1,message:i}}var k=new P(`simulation`),H=16e6,sn=`Vivarium simulation</title>`,U=r(k.read()??n(t(`simulation.draft`))??``),W=r({seeds:`100`,from:`1`,allow:``,migrates:!1}),G=r(void 0),K=r(void 0),O;function J(e){U.value=e,k.write(e)}async function cn(e){if(O)return;O=new AbortController;let t={...rn(e),schemaVersion:s.value?.schema.version};G.value=t,K.value=void 0;let n={problem:`The connection ended before the run did.`};try{for await(let n of ct(e,O.signal))if(t=an(t,n),G.value=t,n.event===`failure`&&n.page&&(K.value={name:`${n.seed}.html`,html:n.page}),t.end)break}catch(e){n=te(e)?`stopped`:{problem:c(e)},Y()}O=void 0,G.value={end:n,...t}}var Y=()=>O?.abort();async function ln(e){if(e.size>H)throw Error(`${e.name} is larger than ${T(H)}.`);let t=await e.text();if(!t.includes(sn))throw Error(`${e.name} is not the report of a simulation. Open an .html file of sim-failures.`);K.value={name:e.name,html:t}}var un={pass:`passed`,fail:`failed`,invalid:`invalid`,unknown:`no verdict`};function dn({run:e,onFault:t,onReport:n}){let{tone:r,title:i,detail:a}=function(e){let{end:t,failure:n,start:r,minimising:i}=e;if(n?.of_vivarium)return{tone:`bad`,title:`Seed ${n.seed} found a fault of Vivarium`,detail:`Your application is not the cause. Please download the plan and report it.`};if(n)return{tone:`bad`,title:`Seed ${n.seed} failed`};if(!t&&i){let e=`Down to ${x(i.flows,`flow`)} and ${x(i.faults,`fault`)}.`;return{tone:`warn`,title:`Minimising the failure of seed ${i.seed}`,detail:e}}if(!t)return{title:r?`Running`:`Checking the workload`};if(t===`stopped`)return{tone:`warn`,title:`Stopped`};if(`problem`in t)return{tone:`bad`,title:`The run did not finish`,detail:t.problem};if(e.errors.length>0)return{tone:`bad`,title:`The workload cannot run`};if(e.coverage?.gaps.length)return{tone:`bad`,title:`The seeds did not exercise the whole workload`};if(t.exit!==0)return{tone:`bad`,title:`The simulator ended with exit code ${t.exit}`};let a=r?.invariants??[],o=a.length?`${a.join(`, `)} held after every commit.`:`There is no @invariant, so only the built-in checkers ran.`;return{tone:`ok`,title:`${x(z(e),`seed`)} passed`,detail:o}}(e),{start:o,failure:s,coverage:c}=e,T=er(e);return S(`div`,{class:`sheet sim-outcome`,role:`region`,"aria-label":`Outcome`,tabIndex:0,children:[S(`div`,{role:`status`,children:[S(`h2`,{class:r,children:i}),a&&S(`p`,{class:`muted`,children:a}),T&&S(`p`,{class:`warn`,children:`The workload, the schema or its draft has changed since this run began.`}),o?.generated&&S(`p`,{class:`muted`,children:`The workload has no steps, so generated operations run.`})]}),e.errors.length>0&&S(tr,{run:e,onFault:t}),s&&S(rr,{failure:s,onReport:()=>n(s)}),o&&S(nr,{run:e,start:o}),c&&S(ir,{coverage:c})]})}function er({request:{workload:e,migrate:t},schemaVersion:n}){let{value:r}=V(async()=>t&&t!==(await M())?.sdl,[t]);return r===!0||e!==U.value||n!==s.value?.schema.version}function tr({run:e,onFault:t}){return S(`ul`,{class:`errors all card`,"aria-label":`Errors`,children:e.errors.map((n,r)=>{let i=B(e,n,U.value),a=[n.file,n.line,n.column].filter(Boolean).join(`:`);return S(`li`,{children:[i?S(`button`,{type:`button`,class:`link mono`,onClick:()=>t(i),children:a}):a&&S(`span`,{class:`mono muted`,children:a}),S(`span`,{children:n.message})]},r)})})}function nr({run:e,start:t}){let n=on(e,t);return S(N,{title:`Seeds`,aside:S(`span`,{class:`muted`,children:n}),children:S(`div`,{class:`sim-seeds`,role:`img`,"aria-label":n,children:Array.from({length:t.seeds},(n,r)=>{let i=e.seeds.get(t.from+r);return S(`span`,{"data-verdict":i?.verdict,title:((e,t)=>`Seed ${e}: ${t?un[t.verdict]:`not run`}${t?.checker?` (${t.checker})`:``}`)(t.from+r,i)},r)})})})}function rr({failure:e,onReport:t}){let{seed:n,story:r,plan:i,page:a}=e,[o,...s]=r.trimEnd().split(`
`);return S(N,{title:`Trace`,children:[S(`p`,{class:`sim-headline`,children:o}),s.length>0&&S(`pre`,{class:`sim-story`,children:s.map((e,t)=>S(`span`,{children:`${e.replace(/^ {2}/,``)}
`},t))}),S(`p`,{class:`related`,children:[a&&S(`button`,{type:`button`,class:`run`,onClick:t,children:`Show the report`}),S(`button`,{type:`button`,class:`plain`,onClick:()=>d(`${n}.toml`,[i],`application/toml`),children:`Download the plan`}),a&&S(`button`,{type:`button`,class:`plain`,onClick:()=>d(`${n}.html`,[a],`text/html`),children:`Download the report`})]}),S(`p`,{class:`muted`,children:[S(`code`,{children:[`vivarium sim replay `,n,`.toml`]}),` repeats it exactly.`]})]})}function ir({coverage:e}){return S(N,{title:`Coverage`,children:[e.gaps.length>0&&S(`ul`,{class:`errors all`,"aria-label":`Gaps`,children:e.gaps.map(e=>S(`li`,{children:e},e))}),S(`div`,{class:`gridbox`,role:`region`,"aria-label":`Steps`,tabIndex:0,children:S(`table`,{class:`grid`,children:[S(`thead`,{children:S(`tr`,{children:[S(`th`,{children:`Step`}),S(`th`,{class:`number`,children:`Succeeded`}),S(`th`,{class:`number`,children:`Rejected`}),S(`th`,{children:`Most common error`})]})}),S(`tbody`,{children:e.steps.map(({name:e,succeeded:t,refused:n,refusal:r})=>S(`tr`,{children:[S(`td`,{class:`mono`,children:e}),S(`td`,{class:`number`,children:b(t)}),S(`td`,{class:`number`,children:b(n)}),S(`td`,{class:`wrap muted sim-refusal`,children:r})]},e))})]})})]})}var ar=`${re}/playground/report.html`;function or({report:e}){let t=y(!1),n=n=>{t.current||(t.current=!0,n.contentWindow?.postMessage(e.html,`*`))};return S(`iframe`,{class:`sim-frame`,title:`Report ${e.name}`,sandbox:`allow-scripts`,src:ar,onLoad:e=>n(e.currentTarget)})}var sr=e(`Outcome`,`Report`);function cr({availability:e,view:t,onView:n,isWide:r,onWide:a,onFault:o}){let s=e=>e&&ln(e).then(()=>n(`Report`),e=>C(c(e))),T=()=>{let e=Object.assign(document.createElement(`input`),{type:`file`,accept:`.html`});e.addEventListener(`change`,()=>s(e.files?.[0])),e.click()},u=({seed:e,page:t})=>{t&&K.value?.html!==t&&(K.value={name:`${e}.html`,html:t}),n(`Report`)},d=le(([e])=>s(e));ie(`simulation`,[{name:`Open a saved report`,keywords:`simulation html failure`,act:T}],[]);let f=v(()=>K.value&&S(or,{report:K.value},g()),[K.value]);return S(`div`,{class:`column grow sim-results`,"data-over":d||void 0,children:[S(`div`,{class:`bar`,children:[S(i,{label:`Results`,tabs:sr,value:t,onChange:n}),S(`span`,{class:`grow`}),t===`Report`&&f&&S(`button`,{type:`button`,class:`ghost sim-widen`,"aria-pressed":r,onClick:()=>a(!r),children:`Full width`}),S(`button`,{type:`button`,class:`ghost`,onClick:T,children:`Open a report`})]}),t===`Report`?f??S(lr,{}):G.value?S(dn,{run:G.value,onFault:o,onReport:u}):e?.reason?S(ur,{reason:e.reason}):S(X,{})]})}function lr(){return S(`div`,{class:`empty`,children:[S(`h2`,{children:`No report yet`}),S(`p`,{children:[`A report shows a failed run on a time axis. Open one that `,S(`code`,{children:`vivarium sim`}),` has saved in`,` `,S(`code`,{children:`sim-failures`}),`, or drop it here. It stays in this browser.`]})]})}function X(){return S(`div`,{class:`sheet sim-outcome`,role:`region`,"aria-label":`Outcome`,tabIndex:0,children:[S(`div`,{children:[S(`h2`,{children:`Test your application under faults`}),S(`p`,{class:`muted`,children:`Each seed runs the workload on a simulated cluster with this schema: concurrent clients, crashes, partitions and lost responses. Your records are neither read nor changed.`})]}),S(`dl`,{class:`sim-directives`,children:[S(`dt`,{children:`@setup`}),S(`dd`,{children:`A mutation that runs before the faults.`}),S(`dt`,{children:`@step(flow: "buy")`}),S(`dd`,{children:`A step of a flow. One client runs the steps in order.`}),S(`dt`,{children:`@export(as: "seen")`}),S(`dd`,{children:`Keeps a field's value for the later steps.`}),S(`dt`,{children:`@draw(min: 1, max: 3)`}),S(`dd`,{children:`Chooses a variable's value.`}),S(`dt`,{children:`@invariant(expr: "…")`}),S(`dd`,{children:`A query whose result is checked after every commit.`})]})]})}function ur({reason:e}){return S(`div`,{class:`sheet sim-outcome`,role:`region`,"aria-label":`Outcome`,tabIndex:0,children:[S(`div`,{children:[S(`h2`,{children:`Simulations cannot be started here`}),S(`p`,{class:`muted`,children:e.split("`").map((e,t)=>t%2?S(`code`,{children:e},t):e)})]}),S(`div`,{children:[S(`p`,{children:`Run the workload on your own machine, and open its report here:`}),S(`pre`,{children:`vivarium sim run schema.graphql workload.graphql`}),S(`button`,{type:`button`,class:`plain`,disabled:!U.value.trim(),onClick:()=>d(`workload.graphql`,[U.value]),children:`Download the workload`})]})]})}var Z=`sim-options`,dr=2**32-1;function ei({seedsMax:e,schemaDraft:t,onRun:n}){let{seeds:r,from:i,allow:a,migrates:o}=W.value,s=e=>{W.value={...W.value,...e}},c=e=>({value:W.value[e],onInput:t=>s({[e]:t.currentTarget.value})});return S(`form`,{id:Z,class:`bar wraps foot sim-options`,"aria-label":`Options of the run`,onSubmit:e=>{e.preventDefault(),n({workload:U.value,migrate:o?t:void 0,seeds:Number(r),from:Number(i),allow:a.split(/[\s,]+/).filter(Boolean)})},children:[S(`label`,{class:`check`,children:[`Seeds `,S(`input`,{type:`number`,required:!0,min:1,max:e,...c(`seeds`)})]}),S(`label`,{class:`check`,children:[`First seed `,S(`input`,{type:`number`,required:!0,min:0,max:dr,...c(`from`)})]}),S(`label`,{class:`check sim-allow`,title:`Findings that you intend, separated by spaces`,children:[`Allow `,S(`input`,{class:`grow`,placeholder:`lost-update:Buy`,spellcheck:!1,...c(`allow`)})]}),t&&S(`label`,{class:`check`,children:[S(`input`,{type:`checkbox`,checked:o,onChange:()=>s({migrates:!o})}),`Migrate to the draft of the Schema page`]}),S(`button`,{type:`submit`,hidden:!0})]})}var Q=e=>({available:!1,reason:e,seedsMax:0});async function ti(){return h.value?st().catch(e=>Q(c(e))):Q("They need an admin of `vivarium serve --dev` or `vivarium demo`.")}function ni(){let e=oe(),t=V(ti,[h.value]).value,[n,r]=D(`Workload`),[i,a]=D(`Outcome`),[o,s]=D(!1);_(()=>Y,[]),_(()=>{t?.reason&&r(`Results`)},[t?.reason]);let c=e=>{a(e),r(`Results`)},T=t=>{ne(()=>{r(`Workload`),s(!1)}),e.current&&t?et(e.current,se(e.current,t.line,t.column)):e.current?.focus()};return S(`div`,{class:`page`,children:[S(w,{to:`editor`,focus:T}),S(nt,{id:`simulation`,panes:[{name:`Workload`,class:o&&i===`Report`?`sim-aside`:``,content:S(ri,{editor:e,availability:t,onRun:e=>{c(`Outcome`),cn(e)}})},{name:`Results`,content:S(cr,{availability:t,view:i,isWide:o,onView:c,onWide:s,onFault:T})}],shown:n,onShow:r})]})}function $(){return document.forms.namedItem(Z)?.requestSubmit(),!0}function ri({editor:e,availability:t,onRun:n}){let r=t?.available===!0,i=v(nn,[]),s=V(M).value?.sdl,T=function(e,t){let n=V(async()=>m.value&&en(await ee()),[m.value]).value;_(()=>{e.current&&n&&it(e.current,n)},[n]);let r=t&&o.value.length>0,i=()=>U.peek().trim()===``,a=e=>C(c(e));_(()=>{r&&i()&&L().then(t=>e.current&&i()&&tt(e.current,t),a)},[r]);let s=t=>{let n=U.peek();e.current&&n!==t&&(q(e.current,t),n.trim()&&C(`The workload was replaced.`,{name:`Undo`,act:()=>e.current?q(e.current,n):J(n),applies:()=>U.value===t}))};return()=>r?L().then(s,a):C(`This database has no collections yet.`)}(e,r),d=G.value,f=v(()=>d?.errors.flatMap(e=>B(d,e,U.peek())??[]),[d?.errors]);j($,Y);let h=d&&!d.end;return S(a,{children:[S(`div`,{class:`bar`,children:[S(`h1`,{class:`title sim-title grow`,children:`Simulation`}),S(`button`,{type:`button`,class:`ghost`,title:`Replace the text with operations for this schema`,disabled:!r||h,onClick:T,children:`Generate`}),S(`button`,{type:`button`,class:h?`run stop`:`run`,disabled:!r,onClick:h?Y:$,children:[h?`Stop`:`Run`,` `,S(`kbd`,{class:`optional`,children:u(E[h?`cancel`:`run`].key)})]})]}),S(`div`,{class:`grow`,children:S(de,{label:`Workload`,doc:U.peek(),language:i,keys:[{key:E.run.key,run:$}],onChange:J,faults:f,view:e})}),r&&S(ei,{seedsMax:t.seedsMax,schemaDraft:s,onRun:n})]})}export{ni as default};