import{At as a,Bt as c,Dr as v,Dt as w,I as i,L as e,Mt as o,Sn as s,Sr as t,T,Tn as u,Tt as d,Un as f,Ut as k,V,Vn as D,Xn as g,Yt as ee,at,b,cr as n,jt as y,lr as _,mr as l,n as S,pr as C,pt as r,qn as ne,t as re,ur,wt as ae,x,xr as oe}from"./app.js";import{C as se,G as ce,J as le,T as ue,Tn as de,U as et,W as tt,X as it,Y as rt,nt,q,w as te,yn as ot}from"./Query.js";import{h,m,p,pt as A}from"./codemirror.js";import{t as j}from"./useRunKeys.js";import{p as M}from"./declared.js";import{t as N}from"./Card.js";import{t as P}from"./drafts.js";var F=`/admin/simulation`,I={method:`POST`,headers:{"content-type":`application/json`}},st=async()=>D((await f(F)).json());async function L(){let e=await f(`${F}/init`,{...I,body:`{}`});return(await D(e.json())).workload}async function*ct(e,t){let{body:n}=await f(F,{...I,signal:t,body:JSON.stringify(e)});n&&(yield*lt(n))}async function*lt(e){let[t,n]=[e.getReader(),new TextDecoder],r=``;for(let e=await D(t.read());!e.done;e=await D(t.read())){let t=(r+n.decode(e.value,{stream:!0})).split(`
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
`,R=m.VariableDefinition;Array.isArray(R)&&R.push(h(`Directive`));var dt=/^Variable "\$\w+" is never used/,en=e=>ot(de(`${e}
${ut}`)),tn=(e,t,n)=>{let{state:r}=p(t,n,1);return r.kind!==`Directive`||r.prevState?.kind!==`VariableDefinition`?ue(e,t,n):[{label:`draw`,info:e.getDirective(`draw`)?.description??void 0}]},nn=()=>[se({suggest:tn,ignored:dt}),A.lineWrapping],rn=e=>({request:e,errors:[],seeds:new Map});function an(e,t){switch(t.event){case`error`:return{...e,errors:[...e.errors,t]};case`start`:return{...e,start:t};case`seed`:return{...e,seeds:new Map(e.seeds).set(t.seed,t)};case`minimising`:return{...e,minimising:t};case`failure`:return{...e,failure:t};case`coverage`:return{...e,coverage:t};case`end`:return{...e,end:{exit:t.exit}};case`aborted`:return{...e,end:{problem:t.message}};default:return e}}var z=e=>[...e.seeds.values()].filter(e=>e.verdict===`pass`).length;function on(e,{seeds:t}){let n=[...e.seeds.values()].reduce((e,t)=>e+t.virtual_ms,0)/1e3;return`${b(z(e))} of ${x(t,`seed`)} passed, ${b(Math.round(n))} s simulated`}function B(e,{file:t,line:n,column:r,message:i},a){if(t===`workload.graphql`&&n&&a===e.request.workload)return{line:n,column:[...a.split(`
`)[n-1]??``].slice(0,(r??1)-1).join(``).length+1,message:i}}var O=new P(`simulation`),H=16e6,sn=`Vivarium simulation</title>`,U=n(O.read()??r(t(`simulation.draft`))??``),W=n({seeds:`100`,from:`1`,allow:``,migrates:!1}),G=n(void 0),K=n(void 0),E;function J(e){U.value=e,O.write(e)}async function cn(e){if(E)return;E=new AbortController;let t={...rn(e),schemaVersion:o.value?.schema.version};G.value=t,K.value=void 0;let n={problem:`The connection ended before the run did.`};try{for await(let n of ct(e,E.signal))if(t=an(t,n),G.value=t,n.event===`failure`&&n.page&&(K.value={name:`${n.seed}.html`,html:n.page}),t.end)break}catch(e){n=ne(e)?`stopped`:{problem:g(e)},Y()}E=void 0,G.value={end:n,...t}}var Y=()=>E?.abort();async function ln(e){if(e.size>H)throw Error(`${e.name} is larger than ${T(H)}.`);let t=await e.text();if(!t.includes(sn))throw Error(`${e.name} is not the report of a simulation. Open an .html file of sim-failures.`);K.value={name:e.name,html:t}}var un={pass:`passed`,fail:`failed`,invalid:`invalid`,unknown:`no verdict`};function dn({run:e,onFault:t,onReport:n}){let{tone:r,title:i,detail:o}=function(e){let{end:t,failure:n,start:r,minimising:i}=e;if(n?.of_vivarium)return{tone:`bad`,title:`Seed ${n.seed} found a fault of Vivarium`,detail:`Your application is not the cause. Please download the plan and report it.`};if(n)return{tone:`bad`,title:`Seed ${n.seed} failed`};if(!t&&i){let e=`Down to ${x(i.flows,`flow`)} and ${x(i.faults,`fault`)}.`;return{tone:`warn`,title:`Minimising the failure of seed ${i.seed}`,detail:e}}if(!t)return{title:r?`Running`:`Checking the workload`};if(t===`stopped`)return{tone:`warn`,title:`Stopped`};if(`problem`in t)return{tone:`bad`,title:`The run did not finish`,detail:t.problem};if(e.errors.length>0)return{tone:`bad`,title:`The workload cannot run`};if(e.coverage?.gaps.length)return{tone:`bad`,title:`The seeds did not exercise the whole workload`};if(t.exit!==0)return{tone:`bad`,title:`The simulator ended with exit code ${t.exit}`};let a=r?.invariants??[],o=a.length?`${a.join(`, `)} held after every commit.`:`There is no @invariant, so only the built-in checkers ran.`;return{tone:`ok`,title:`${x(z(e),`seed`)} passed`,detail:o}}(e),{start:s,failure:c,coverage:T}=e,u=er(e);return a(`div`,{class:`sheet sim-outcome`,role:`region`,"aria-label":`Outcome`,tabIndex:0,children:[a(`div`,{role:`status`,children:[a(`h2`,{class:r,children:i}),o&&a(`p`,{class:`muted`,children:o}),u&&a(`p`,{class:`warn`,children:`The workload, the schema or its draft has changed since this run began.`}),s?.generated&&a(`p`,{class:`muted`,children:`The workload has no steps, so generated operations run.`})]}),e.errors.length>0&&a(tr,{run:e,onFault:t}),c&&a(rr,{failure:c,onReport:()=>n(c)}),s&&a(nr,{run:e,start:s}),T&&a(ir,{coverage:T})]})}function er({request:{workload:e,migrate:t},schemaVersion:n}){let{value:r}=V(async()=>t&&t!==(await M())?.sdl,[t]);return r===!0||e!==U.value||n!==o.value?.schema.version}function tr({run:e,onFault:t}){return a(`ul`,{class:`errors all card`,"aria-label":`Errors`,children:e.errors.map((n,r)=>{let i=B(e,n,U.value),o=[n.file,n.line,n.column].filter(Boolean).join(`:`);return a(`li`,{children:[i?a(`button`,{type:`button`,class:`link mono`,onClick:()=>t(i),children:o}):o&&a(`span`,{class:`mono muted`,children:o}),a(`span`,{children:n.message})]},r)})})}function nr({run:e,start:t}){let n=on(e,t);return a(N,{title:`Seeds`,aside:a(`span`,{class:`muted`,children:n}),children:a(`div`,{class:`sim-seeds`,role:`img`,"aria-label":n,children:Array.from({length:t.seeds},(n,r)=>{let i=e.seeds.get(t.from+r);return a(`span`,{"data-verdict":i?.verdict,title:((e,t)=>`Seed ${e}: ${t?un[t.verdict]:`not run`}${t?.checker?` (${t.checker})`:``}`)(t.from+r,i)},r)})})})}function rr({failure:e,onReport:t}){let{seed:n,story:r,plan:i,page:o}=e,[s,...c]=r.trimEnd().split(`
`);return a(N,{title:`Story`,children:[a(`p`,{class:`sim-headline`,children:s}),c.length>0&&a(`pre`,{class:`sim-story`,children:c.map((e,t)=>a(`span`,{children:`${e.replace(/^ {2}/,``)}
`},t))}),a(`p`,{class:`related`,children:[o&&a(`button`,{type:`button`,class:`run`,onClick:t,children:`Show the report`}),a(`button`,{type:`button`,class:`plain`,onClick:()=>d(`${n}.toml`,[i],`application/toml`),children:`Download the plan`}),o&&a(`button`,{type:`button`,class:`plain`,onClick:()=>d(`${n}.html`,[o],`text/html`),children:`Download the report`})]}),a(`p`,{class:`muted`,children:[a(`code`,{children:[`vivarium sim replay `,n,`.toml`]}),` repeats it exactly.`]})]})}function ir({coverage:e}){return a(N,{title:`Coverage`,children:[e.gaps.length>0&&a(`ul`,{class:`errors all`,"aria-label":`Gaps`,children:e.gaps.map(e=>a(`li`,{children:e},e))}),a(`div`,{class:`gridbox`,role:`region`,"aria-label":`Steps`,tabIndex:0,children:a(`table`,{class:`grid`,children:[a(`thead`,{children:a(`tr`,{children:[a(`th`,{children:`Step`}),a(`th`,{class:`number`,children:`Succeeded`}),a(`th`,{class:`number`,children:`Refused`}),a(`th`,{children:`Commonest refusal`})]})}),a(`tbody`,{children:e.steps.map(({name:e,succeeded:t,refused:n,refusal:r})=>a(`tr`,{children:[a(`td`,{class:`mono`,children:e}),a(`td`,{class:`number`,children:b(t)}),a(`td`,{class:`number`,children:b(n)}),a(`td`,{class:`wrap muted sim-refusal`,children:r})]},e))})]})})]})}var ar=`${oe}/playground/report.html`;function or({report:e}){let t=ur(!1),n=n=>{t.current||(t.current=!0,n.contentWindow?.postMessage(e.html,`*`))};return a(`iframe`,{class:`sim-frame`,title:`Report ${e.name}`,sandbox:`allow-scripts`,src:ar,onLoad:e=>n(e.currentTarget)})}var sr=e(`Outcome`,`Report`);function cr({availability:e,view:t,onView:n,isWide:r,onWide:o,onFault:s}){let c=e=>e&&ln(e).then(()=>n(`Report`),e=>w(g(e))),T=()=>{let e=Object.assign(document.createElement(`input`),{type:`file`,accept:`.html`});e.addEventListener(`change`,()=>c(e.files?.[0])),e.click()},u=({seed:e,page:t})=>{t&&K.value?.html!==t&&(K.value={name:`${e}.html`,html:t}),n(`Report`)},d=et(([e])=>c(e));ae(`simulation`,[{name:`Open a saved report`,keywords:`simulation html failure`,act:T}],[]);let f=_(()=>K.value&&a(or,{report:K.value},at()),[K.value]);return a(`div`,{class:`column grow sim-results`,"data-over":d||void 0,children:[a(`div`,{class:`bar`,children:[a(i,{label:`Results`,tabs:sr,value:t,onChange:n}),a(`span`,{class:`grow`}),t===`Report`&&f&&a(`button`,{type:`button`,class:`ghost sim-widen`,"aria-pressed":r,onClick:()=>o(!r),children:`Full width`}),a(`button`,{type:`button`,class:`ghost`,onClick:T,children:`Open a report`})]}),t===`Report`?f??a(lr,{}):G.value?a(dn,{run:G.value,onFault:s,onReport:u}):e?.reason?a(ie,{reason:e.reason}):a(X,{})]})}function lr(){return a(`div`,{class:`empty`,children:[a(`h2`,{children:`No report yet`}),a(`p`,{children:[`A report shows a failed run on a time axis. Open one that `,a(`code`,{children:`vivarium sim`}),` has saved in`,` `,a(`code`,{children:`sim-failures`}),`, or drop it here. It stays in this browser.`]})]})}function X(){return a(`div`,{class:`sheet sim-outcome`,role:`region`,"aria-label":`Outcome`,tabIndex:0,children:[a(`div`,{children:[a(`h2`,{children:`Test your application under faults`}),a(`p`,{class:`muted`,children:`Each seed runs the workload on a simulated cluster with this schema: concurrent clients, crashes, partitions and lost answers. Your records are neither read nor changed.`})]}),a(`dl`,{class:`sim-directives`,children:[a(`dt`,{children:`@setup`}),a(`dd`,{children:`A mutation that runs before the faults.`}),a(`dt`,{children:`@step(flow: "buy")`}),a(`dd`,{children:`A step of a flow. One client runs the steps in order.`}),a(`dt`,{children:`@export(as: "seen")`}),a(`dd`,{children:`Keeps a field's value for the later steps.`}),a(`dt`,{children:`@draw(min: 1, max: 3)`}),a(`dd`,{children:`Chooses a variable's value.`}),a(`dt`,{children:`@invariant(expr: "…")`}),a(`dd`,{children:`A query whose answer is checked after every commit.`})]})]})}function ie({reason:e}){return a(`div`,{class:`sheet sim-outcome`,role:`region`,"aria-label":`Outcome`,tabIndex:0,children:[a(`div`,{children:[a(`h2`,{children:`Simulations cannot be started here`}),a(`p`,{class:`muted`,children:e.split("`").map((e,t)=>t%2?a(`code`,{children:e},t):e)})]}),a(`div`,{children:[a(`p`,{children:`Run the workload on your own machine, and open its report here:`}),a(`pre`,{children:`vivarium sim run schema.graphql workload.graphql`}),a(`button`,{type:`button`,class:`plain`,disabled:!U.value.trim(),onClick:()=>d(`workload.graphql`,[U.value]),children:`Download the workload`})]})]})}var Z=`sim-options`,dr=2**32-1;function ei({seedsMax:e,schemaDraft:t,onRun:n}){let{seeds:r,from:i,allow:o,migrates:s}=W.value,c=e=>{W.value={...W.value,...e}},T=e=>({value:W.value[e],onInput:t=>c({[e]:t.currentTarget.value})});return a(`form`,{id:Z,class:`bar wraps foot sim-options`,"aria-label":`Options of the run`,onSubmit:e=>{e.preventDefault(),n({workload:U.value,migrate:s?t:void 0,seeds:Number(r),from:Number(i),allow:o.split(/[\s,]+/).filter(Boolean)})},children:[a(`label`,{class:`check`,children:[`Seeds `,a(`input`,{type:`number`,required:!0,min:1,max:e,...T(`seeds`)})]}),a(`label`,{class:`check`,children:[`First seed `,a(`input`,{type:`number`,required:!0,min:0,max:dr,...T(`from`)})]}),a(`label`,{class:`check sim-allow`,title:`Findings that you intend, separated by spaces`,children:[`Allow `,a(`input`,{class:`grow`,placeholder:`lost-update:Buy`,spellcheck:!1,...T(`allow`)})]}),t&&a(`label`,{class:`check`,children:[a(`input`,{type:`checkbox`,checked:s,onChange:()=>c({migrates:!s})}),`Migrate to the draft of the Schema page`]}),a(`button`,{type:`submit`,hidden:!0})]})}var Q=e=>({available:!1,reason:e,seedsMax:0});async function ti(){return k.value?st().catch(e=>Q(g(e))):Q("They need an admin of `vivarium serve --dev` or `vivarium demo`.")}function ni(){let e=ce(),t=V(ti,[k.value]).value,[n,r]=C(`Workload`),[i,o]=C(`Outcome`),[s,c]=C(!1);l(()=>Y,[]),l(()=>{t?.reason&&r(`Results`)},[t?.reason]);let T=e=>{o(e),r(`Results`)},u=t=>{S(()=>{r(`Workload`),c(!1)}),e.current&&t?it(e.current,le(e.current,t.line,t.column)):e.current?.focus()};return a(`div`,{class:`page`,children:[a(re,{to:`editor`,focus:u}),a(nt,{id:`simulation`,panes:[{name:`Workload`,class:s&&i===`Report`?`sim-aside`:``,content:a(ri,{editor:e,availability:t,onRun:e=>{T(`Outcome`),cn(e)}})},{name:`Results`,content:a(cr,{availability:t,view:i,isWide:s,onView:T,onWide:c,onFault:u})}],shown:n,onShow:r})]})}function $(){return document.forms.namedItem(Z)?.requestSubmit(),!0}function ri({editor:e,availability:t,onRun:n}){let r=t?.available===!0,i=_(nn,[]),o=V(M).value?.sdl,T=function(e,t){let n=V(async()=>c.value&&en(await ee()),[c.value]).value;l(()=>{e.current&&n&&te(e.current,n)},[n]);let r=t&&y.value.length>0,i=()=>U.peek().trim()===``,a=e=>w(g(e));l(()=>{r&&i()&&L().then(t=>e.current&&i()&&rt(e.current,t),a)},[r]);let o=t=>{let n=U.peek();e.current&&n!==t&&(q(e.current,t),n.trim()&&w(`The workload was replaced.`,{name:`Undo`,act:()=>e.current?q(e.current,n):J(n),applies:()=>U.value===t}))};return()=>r?L().then(o,a):w(`This database has no collections yet.`)}(e,r),d=G.value,f=_(()=>d?.errors.flatMap(e=>B(d,e,U.peek())??[]),[d?.errors]);j($,Y);let k=d&&!d.end;return a(v,{children:[a(`div`,{class:`bar`,children:[a(`h1`,{class:`title sim-title grow`,children:`Simulation`}),a(`button`,{type:`button`,class:`ghost`,title:`Replace the text with operations for this schema`,disabled:!r||k,onClick:T,children:`Generate`}),a(`button`,{type:`button`,class:k?`run stop`:`run`,disabled:!r,onClick:k?Y:$,children:[k?`Stop`:`Run`,` `,a(`kbd`,{class:`optional`,children:u(s[k?`cancel`:`run`].key)})]})]}),a(`div`,{class:`grow`,children:a(tt,{label:`Workload`,doc:U.peek(),language:i,keys:[{key:s.run.key,run:$}],onChange:J,faults:f,view:e})}),r&&a(ei,{seedsMax:t.seedsMax,schemaDraft:o,onRun:n})]})}export{ni as default};