import{$n as s,Et as d,Gt as S,Ht as C,I as i,Jn as a,Kn as o,L as e,Mt as c,Nt as l,On as u,Or as t,Ot as f,Pr as k,Pt as O,T as ee,Tn as h,Tt as g,V,Zt as te,at,b,br as y,gr as v,hr as T,kr as n,mr as r,mt as re,n as ie,nr as w,t as ae,x,yr as E}from"./app.js";import{E as oe,G as se,Gt as ce,K as le,Q as ue,T as de,X as et,Y,Z as tt,Zt as nt,it,j as rt,q as ne,w as ot}from"./Query.js";import{h as st,m,p,pt as A}from"./codemirror.js";import{t as j}from"./useRunKeys.js";import{p as M}from"./declared.js";import{t as N}from"./Card.js";import{t as P}from"./drafts.js";var F=`/admin/simulation`,I={method:`POST`,headers:{"content-type":`application/json`}},ct=async()=>o((await a(F)).json());async function L(){let e=await a(`${F}/init`,{...I,body:`{}`});return(await o(e.json())).workload}async function*lt(e,t){let{body:n}=await a(F,{...I,signal:t,body:JSON.stringify(e)});n&&(yield*ut(n))}async function*ut(e){let[t,n]=[e.getReader(),new TextDecoder],r=``;for(let e=await o(t.read());!e.done;e=await o(t.read())){let t=(r+n.decode(e.value,{stream:!0})).split(`
`);r=t.pop()??``;for(let e of t)e&&(yield JSON.parse(e))}}var dt=`"Runs before the faults, in file order, as admin."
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
`,R=m.VariableDefinition;Array.isArray(R)&&R.push(st(`Directive`));var en=/^Variable "\$\w+" is never used/,tn=e=>ce(nt(`${e}
${dt}`)),nn=(e,t,n)=>{let{state:r}=p(t,n,1);return r.kind!==`Directive`||r.prevState?.kind!==`VariableDefinition`?oe(e,t,n):[{label:`draw`,info:e.getDirective(`draw`)?.description??void 0}]},rn=()=>[ot({suggest:nn,ignored:en}),A.lineWrapping],an=e=>({request:e,errors:[],seeds:new Map});function on(e,t){switch(t.event){case`error`:return{...e,errors:[...e.errors,t]};case`start`:return{...e,start:t};case`seed`:return{...e,seeds:new Map(e.seeds).set(t.seed,t)};case`minimising`:return{...e,minimising:t};case`failure`:return{...e,failure:t};case`coverage`:return{...e,coverage:t};case`end`:return{...e,end:{exit:t.exit}};case`aborted`:return{...e,end:{problem:t.message}};default:return e}}var z=e=>[...e.seeds.values()].filter(e=>e.verdict===`pass`).length;function sn({start:e,request:{allow:t}}){let n=e?.invariants??[],r=n.filter(e=>!t.some(t=>t===`invariant`||t.endsWith(`:${e}`)));return[n.length===0&&`There is no @invariant, so only the built-in checkers ran.`,r.length>0&&`${r.join(`, `)} held at every check.`,t.length>0&&`These findings were allowed, and may have occurred: ${t.join(`, `)}.`].filter(Boolean).join(` `)}function cn(e,{seeds:t}){let n=[...e.seeds.values()].reduce((e,t)=>e+t.virtual_ms,0)/1e3;return`${b(z(e))} of ${x(t,`seed`)} passed, ${b(Math.round(n))} s simulated`}function B(e,{file:t,line:n,column:r,message:i},a){if(t===`workload.graphql`&&n&&a===e.request.workload)return{line:n,column:[...a.split(`
`)[n-1]??``].slice(0,(r??1)-1).join(``).length+1,message:i}}var _=new P(`simulation`),H=16e6,U=`Vivarium simulation</title>`,W=r(_.read()??re(n(`simulation.draft`))??``),G=r({seeds:`100`,from:`1`,allow:``,migrates:!1}),K=r(void 0),q=r(void 0),J;function D(e){W.value=e,_.write(e)}async function ln(e){if(J)return;J=new AbortController;let t={...an(e),schemaVersion:O.value?.schema.version};K.value=t,q.value=void 0;let n={problem:`The connection ended before the run did.`};try{for await(let n of lt(e,J.signal))if(t=on(t,n),K.value=t,n.event===`failure`&&n.page&&(q.value={name:`${n.seed}.html`,html:n.page}),t.end)break}catch(e){n=s(e)?`stopped`:{problem:w(e)},X()}J=void 0,K.value={end:n,...t}}var X=()=>J?.abort();async function un(e){if(e.size>H)throw Error(`${e.name} is larger than ${ee(H)}.`);let t=await e.text();if(!t.includes(U))throw Error(`${e.name} is not the report of a simulation. Open an .html file of sim-failures.`);q.value={name:e.name,html:t}}var dn={pass:`passed`,fail:`failed`,invalid:`invalid`,unknown:`no verdict`};function er({run:e,onFault:t,onReport:n}){let{tone:r,title:i,detail:a}=function(e){let{end:t,failure:n,start:r,minimising:i}=e;if(n?.of_vivarium)return{tone:`bad`,title:`Seed ${n.seed} found a fault of Vivarium`,detail:`Your application is not the cause. Please download the plan and report it.`};if(n)return{tone:`bad`,title:`Seed ${n.seed} failed`};if(!t&&i){let e=`Down to ${x(i.flows,`flow`)} and ${x(i.faults,`fault`)}.`;return{tone:`warn`,title:`Minimising the failure of seed ${i.seed}`,detail:e}}return t?t===`stopped`?{tone:`warn`,title:`Stopped`}:`problem`in t?{tone:`bad`,title:`The run did not finish`,detail:t.problem}:e.errors.length>0?{tone:`bad`,title:`The workload cannot run`}:e.coverage?.gaps.length?{tone:`bad`,title:`The seeds did not exercise the whole workload`}:t.exit===0?{tone:`ok`,title:`${x(z(e),`seed`)} passed`,detail:sn(e)}:{tone:`bad`,title:`The simulator ended with exit code ${t.exit}`}:{title:r?`Running`:`Checking the workload`}}(e),{start:o,failure:s,coverage:l}=e,u=tr(e);return c(`div`,{class:`sheet sim-outcome`,role:`region`,"aria-label":`Outcome`,tabIndex:0,children:[c(`div`,{role:`status`,children:[c(`h2`,{class:r,children:i}),a&&c(`p`,{class:`muted`,children:a}),u&&c(`p`,{class:`warn`,children:`The workload, the schema or its draft has changed since this run began.`}),o?.generated&&c(`p`,{class:`muted`,children:`The workload has no steps, so generated operations run.`})]}),e.errors.length>0&&c(nr,{run:e,onFault:t}),s&&c(ir,{failure:s,onReport:()=>n(s)}),o&&c(rr,{run:e,start:o}),l&&c(ar,{coverage:l})]})}function tr({request:{workload:e,migrate:t},schemaVersion:n}){let{value:r}=V(async()=>t&&t!==(await M())?.sdl,[t]);return r===!0||e!==W.value||n!==O.value?.schema.version}function nr({run:e,onFault:t}){return c(`ul`,{class:`errors all card`,"aria-label":`Errors`,children:e.errors.map((n,r)=>{let i=B(e,n,W.value),a=[n.file,n.line,n.column].filter(Boolean).join(`:`);return c(`li`,{children:[i?c(`button`,{type:`button`,class:`link mono`,onClick:()=>t(i),children:a}):a&&c(`span`,{class:`mono muted`,children:a}),c(`span`,{children:n.message})]},r)})})}function rr({run:e,start:t}){let n=cn(e,t);return c(N,{title:`Seeds`,aside:c(`span`,{class:`muted`,children:n}),children:c(`div`,{class:`sim-seeds`,role:`img`,"aria-label":n,children:Array.from({length:t.seeds},(n,r)=>{let i=e.seeds.get(t.from+r);return c(`span`,{"data-verdict":i?.verdict,title:((e,t)=>`Seed ${e}: ${t?dn[t.verdict]:`not run`}${t?.checker?` (${t.checker})`:``}`)(t.from+r,i)},r)})})})}function ir({failure:e,onReport:t}){let{seed:n,story:r,plan:i,page:a}=e,[o,...s]=r.trimEnd().split(`
`);return c(N,{title:`Trace`,children:[c(`p`,{class:`sim-headline`,children:o}),s.length>0&&c(`pre`,{class:`sim-story`,children:s.map((e,t)=>c(`span`,{children:`${e.replace(/^ {2}/,``)}
`},t))}),c(`p`,{class:`related`,children:[a&&c(`button`,{type:`button`,class:`run`,onClick:t,children:`Show the report`}),c(`button`,{type:`button`,class:`plain`,onClick:()=>d(`${n}.toml`,[i],`application/toml`),children:`Download the plan`}),a&&c(`button`,{type:`button`,class:`plain`,onClick:()=>d(`${n}.html`,[a],`text/html`),children:`Download the report`})]}),c(`p`,{class:`muted`,children:[c(`code`,{children:[`vivarium sim replay `,n,`.toml`]}),` repeats it exactly.`]})]})}function ar({coverage:e}){return c(N,{title:`Coverage`,children:[e.gaps.length>0&&c(`ul`,{class:`errors all`,"aria-label":`Gaps`,children:e.gaps.map(e=>c(`li`,{children:e},e))}),c(`div`,{class:`gridbox`,role:`region`,"aria-label":`Steps`,tabIndex:0,children:c(`table`,{class:`grid`,children:[c(`thead`,{children:c(`tr`,{children:[c(`th`,{children:`Step`}),c(`th`,{class:`number`,children:`Succeeded`}),c(`th`,{class:`number`,children:`Rejected`}),c(`th`,{children:`Most common error`})]})}),c(`tbody`,{children:e.steps.map(({name:e,succeeded:t,refused:n,refusal:r})=>c(`tr`,{children:[c(`td`,{class:`mono`,children:e}),c(`td`,{class:`number`,children:b(t)}),c(`td`,{class:`number`,children:b(n)}),c(`td`,{class:`wrap muted sim-refusal`,children:r})]},e))})]})})]})}var or=`${t}/playground/report.html`;function sr({report:e}){let t=v(!1),n=n=>{t.current||(t.current=!0,n.contentWindow?.postMessage(e.html,`*`))};return c(`iframe`,{class:`sim-frame`,title:`Report ${e.name}`,sandbox:`allow-scripts`,src:or,onLoad:e=>n(e.currentTarget)})}var cr=e(`Outcome`,`Report`);function lr({availability:e,view:t,onView:n,isWide:r,onWide:a,onFault:o}){let s=e=>e&&un(e).then(()=>n(`Report`),e=>f(w(e))),l=()=>{let e=Object.assign(document.createElement(`input`),{type:`file`,accept:`.html`});e.addEventListener(`change`,()=>s(e.files?.[0])),e.click()},u=({seed:e,page:t})=>{t&&q.value?.html!==t&&(q.value={name:`${e}.html`,html:t}),n(`Report`)},d=se(([e])=>s(e));g(`simulation`,[{name:`Open a saved report`,keywords:`simulation html failure`,act:l}],[]);let k=T(()=>q.value&&c(sr,{report:q.value},at()),[q.value]);return c(`div`,{class:`column grow sim-results`,"data-over":d||void 0,children:[c(`div`,{class:`bar`,children:[c(i,{label:`Results`,tabs:cr,value:t,onChange:n}),c(`span`,{class:`grow`}),t===`Report`&&k&&c(`button`,{type:`button`,class:`ghost sim-widen`,"aria-pressed":r,onClick:()=>a(!r),children:`Full width`}),c(`button`,{type:`button`,class:`ghost`,onClick:l,children:`Open a report`})]}),t===`Report`?k??c(ur,{}):K.value?c(er,{run:K.value,onFault:o,onReport:u}):e?.reason?c(ei,{reason:e.reason}):c(dr,{})]})}function ur(){return c(`div`,{class:`empty`,children:[c(`h2`,{children:`No report yet`}),c(`p`,{children:[`A report shows a failed run on a time axis. Open one that `,c(`code`,{children:`vivarium sim`}),` has saved in`,` `,c(`code`,{children:`sim-failures`}),`, or drop it here. It stays in this browser.`]})]})}function dr(){return c(`div`,{class:`sheet sim-outcome`,role:`region`,"aria-label":`Outcome`,tabIndex:0,children:[c(`div`,{children:[c(`h2`,{children:`Test your application under faults`}),c(`p`,{class:`muted`,children:`Each seed runs the workload on a simulated cluster with this schema: concurrent clients, crashes, partitions and lost responses. Your records are neither read nor changed.`})]}),c(`dl`,{class:`sim-directives`,children:[c(`dt`,{children:`@setup`}),c(`dd`,{children:`A mutation that runs before the faults.`}),c(`dt`,{children:`@step(flow: "buy")`}),c(`dd`,{children:`A step of a flow. One client runs the steps in order.`}),c(`dt`,{children:`@export(as: "seen")`}),c(`dd`,{children:`Keeps a field's value for the later steps.`}),c(`dt`,{children:`@draw(min: 1, max: 3)`}),c(`dd`,{children:`Chooses a variable's value.`}),c(`dt`,{children:`@invariant(expr: "…")`}),c(`dd`,{children:`A query whose result is checked after every commit.`})]})]})}function ei({reason:e}){return c(`div`,{class:`sheet sim-outcome`,role:`region`,"aria-label":`Outcome`,tabIndex:0,children:[c(`div`,{children:[c(`h2`,{children:`Simulations cannot be started here`}),c(`p`,{class:`muted`,children:c(rt,{text:e})})]}),c(`div`,{children:[c(`p`,{children:`Run the workload on your own machine, and open its report here:`}),c(`pre`,{children:`vivarium sim run schema.graphql workload.graphql`}),c(`button`,{type:`button`,class:`plain`,disabled:!W.value.trim(),onClick:()=>d(`workload.graphql`,[W.value]),children:`Download the workload`})]})]})}var Z=`sim-options`,ti=2**32-1;function ni({seedsMax:e,schemaDraft:t,onRun:n}){let{seeds:r,from:i,allow:a,migrates:o}=G.value,s=e=>{G.value={...G.value,...e}},l=e=>({value:G.value[e],onInput:t=>s({[e]:t.currentTarget.value})});return c(`form`,{id:Z,class:`bar wraps foot sim-options`,"aria-label":`Options of the run`,onSubmit:e=>{e.preventDefault(),n({workload:W.value,migrate:o?t:void 0,seeds:Number(r),from:Number(i),allow:a.split(/[\s,]+/).filter(Boolean)})},children:[c(`label`,{class:`check`,children:[`Seeds `,c(`input`,{type:`number`,required:!0,min:1,max:e,...l(`seeds`)})]}),c(`label`,{class:`check`,children:[`First seed `,c(`input`,{type:`number`,required:!0,min:0,max:ti,...l(`from`)})]}),c(`label`,{class:`check sim-allow`,title:`Findings that you intend, separated by spaces`,children:[`Allow `,c(`input`,{class:`grow`,placeholder:`lost-update:Buy`,spellcheck:!1,...l(`allow`)})]}),t&&c(`label`,{class:`check`,children:[c(`input`,{type:`checkbox`,checked:o,onChange:()=>s({migrates:!o})}),`Migrate to the draft of the Schema page`]}),c(`button`,{type:`submit`,hidden:!0})]})}var Q=e=>({available:!1,reason:e,seedsMax:0});async function ri(){return S.value?ct().catch(e=>Q(w(e))):Q("They need an admin of `vivarium serve --dev` or `vivarium demo`.")}function ii(){let e=ne(),t=V(ri,[S.value]).value,[n,r]=E(`Workload`),[i,a]=E(`Outcome`),[o,s]=E(!1);y(()=>X,[]),y(()=>{t?.reason&&r(`Results`)},[t?.reason]);let l=e=>{a(e),r(`Results`)},u=t=>{ie(()=>{r(`Workload`),s(!1)}),e.current&&t?ue(e.current,et(e.current,t.line,t.column)):e.current?.focus()};return c(`div`,{class:`page`,children:[c(ae,{to:`editor`,focus:u}),c(it,{id:`simulation`,panes:[{name:`Workload`,class:o&&i===`Report`?`sim-aside`:``,content:c(ai,{editor:e,availability:t,onRun:e=>{l(`Outcome`),ln(e)}})},{name:`Results`,content:c(lr,{availability:t,view:i,isWide:o,onView:l,onWide:s,onFault:u})}],shown:n,onShow:r})]})}function $(){return document.forms.namedItem(Z)?.requestSubmit(),!0}function ai({editor:e,availability:t,onRun:n}){let r=t?.available===!0,i=T(rn,[]),a=V(M).value?.sdl,o=function(e,t){let n=V(async()=>C.value&&tn(await te()),[C.value]).value;y(()=>{e.current&&n&&de(e.current,n)},[n]);let r=t&&l.value.length>0,i=()=>W.peek().trim()===``,a=e=>f(w(e));y(()=>{r&&i()&&L().then(t=>e.current&&i()&&tt(e.current,t),a)},[r]);let o=t=>{let n=W.peek();e.current&&n!==t&&(Y(e.current,t),n.trim()&&f(`The workload was replaced.`,{name:`Undo`,act:()=>e.current?Y(e.current,n):D(n),applies:()=>W.value===t}))};return()=>r?L().then(o,a):f(`This database has no collections yet.`)}(e,r),s=K.value,d=T(()=>s?.errors.flatMap(e=>B(s,e,W.peek())??[]),[s?.errors]);j($,X);let O=s&&!s.end;return c(k,{children:[c(`div`,{class:`bar`,children:[c(`h1`,{class:`title sim-title grow`,children:`Simulation`}),c(`button`,{type:`button`,class:`ghost`,title:`Replace the text with operations for this schema`,disabled:!r||O,onClick:o,children:`Generate`}),c(`button`,{type:`button`,class:O?`run stop`:`run`,disabled:!r,onClick:O?X:$,children:[O?`Stop`:`Run`,` `,c(`kbd`,{class:`optional`,children:u(h[O?`cancel`:`run`].key)})]})]}),c(`div`,{class:`grow`,children:c(le,{label:`Workload`,doc:W.peek(),language:i,keys:[{key:h.run.key,run:$}],onChange:D,faults:d,view:e})}),r&&c(ni,{seedsMax:t.seedsMax,schemaDraft:a,onRun:n})]})}export{ii as default};