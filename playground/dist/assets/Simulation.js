import{Bn as i,Cn as ee,Ct as _,F,I as e,Kn as a,Ot as o,Rn as s,Rt as c,St as l,T,Tt as d,Vt as f,Wn as k,b,bn as D,cr as g,dt as t,gr as n,hr as r,ir,kt as ne,n as re,nr as y,qt as O,rr as w,rt as S,sr as C,t as ie,x,xr as ae,z}from"./app.js";import{C as oe,G as se,J as ce,T as le,U as ue,W as de,X as et,Y as tt,nt,q,vn as rt,w as it,wn as at}from"./Query.js";import{h,m,p,pt as A}from"./codemirror.js";import{t as j}from"./useRunKeys.js";import{p as M}from"./declared.js";import{t as N}from"./Card.js";import{t as P}from"./drafts.js";var v=`/admin/simulation`,I={method:`POST`,headers:{"content-type":`application/json`}},ot=async()=>s((await i(v)).json());async function L(){let e=await i(`${v}/init`,{...I,body:`{}`});return(await s(e.json())).workload}async function*st(e,t){let{body:n}=await i(v,{...I,signal:t,body:JSON.stringify(e)});n&&(yield*ct(n))}async function*ct(e){let[t,n]=[e.getReader(),new TextDecoder],r=``;for(let e=await s(t.read());!e.done;e=await s(t.read())){let t=(r+n.decode(e.value,{stream:!0})).split(`
`);r=t.pop()??``;for(let e of t)e&&(yield JSON.parse(e))}}var lt=`"Runs before the faults, in file order, as admin."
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
`,R=m.VariableDefinition;Array.isArray(R)&&R.push(h(`Directive`));var ut=/^Variable "\$\w+" is never used/,dt=e=>rt(at(`${e}
${lt}`)),en=(e,t,n)=>{let{state:r}=p(t,n,1);return r.kind!==`Directive`||r.prevState?.kind!==`VariableDefinition`?le(e,t,n):[{label:`draw`,info:e.getDirective(`draw`)?.description??void 0}]},tn=()=>[oe({suggest:en,ignored:ut}),A.lineWrapping],nn=e=>({request:e,errors:[],seeds:new Map});function rn(e,t){switch(t.event){case`error`:return{...e,errors:[...e.errors,t]};case`start`:return{...e,start:t};case`seed`:return{...e,seeds:new Map(e.seeds).set(t.seed,t)};case`minimising`:return{...e,minimising:t};case`failure`:return{...e,failure:t};case`coverage`:return{...e,coverage:t};case`end`:return{...e,end:{exit:t.exit}};case`aborted`:return{...e,end:{problem:t.message}};default:return e}}var u=e=>[...e.seeds.values()].filter(e=>e.verdict===`pass`).length;function an(e,{seeds:t}){let n=[...e.seeds.values()].reduce((e,t)=>e+t.virtual_ms,0)/1e3;return`${b(u(e))} of ${x(t,`seed`)} passed, ${b(Math.round(n))} s simulated`}function B(e,{file:t,line:n,column:r,message:i},a){if(t===`workload.graphql`&&n&&a===e.request.workload)return{line:n,column:[...a.split(`
`)[n-1]??``].slice(0,(r??1)-1).join(``).length+1,message:i}}var V=new P(`simulation`),H=16e6,on=`Vivarium simulation</title>`,U=y(V.read()??t(n(`simulation.draft`))??``),W=y({seeds:`100`,from:`1`,allow:``,migrates:!1}),G=y(void 0),K=y(void 0),E;function J(e){U.value=e,V.write(e)}async function sn(e){if(E)return;E=new AbortController;let t=nn(e);G.value=t,K.value=void 0;let n={problem:`The connection ended before the run did.`};try{for await(let n of st(e,E.signal))if(t=rn(t,n),G.value=t,n.event===`failure`&&n.page&&(K.value={name:`${n.seed}.html`,html:n.page}),t.end)break}catch(e){n=k(e)?`stopped`:{problem:a(e)},Y()}E=void 0,G.value={end:n,...t}}var Y=()=>E?.abort();async function cn(e){if(e.size>H)throw Error(`${e.name} is larger than ${T(H)}.`);let t=await e.text();if(!t.includes(on))throw Error(`${e.name} is not the report of a simulation. Open an .html file of sim-failures.`);K.value={name:e.name,html:t}}var ln={pass:`passed`,fail:`failed`,invalid:`invalid`,unknown:`no verdict`};function un({run:e,onFault:t,onReport:n}){let{tone:r,title:i,detail:a}=function(e){let{end:t,failure:n,start:r,minimising:i}=e;if(n?.of_vivarium)return{tone:`bad`,title:`Seed ${n.seed} found a fault of Vivarium`,detail:`Your application is not the cause. Please download the plan and report it.`};if(n)return{tone:`bad`,title:`Seed ${n.seed} failed`};if(!t&&i){let e=`Down to ${x(i.flows,`flow`)} and ${x(i.faults,`fault`)}.`;return{tone:`warn`,title:`Minimising the failure of seed ${i.seed}`,detail:e}}if(!t)return{title:r?`Running`:`Checking the workload`};if(t===`stopped`)return{tone:`warn`,title:`Stopped`};if(`problem`in t)return{tone:`bad`,title:`The run did not finish`,detail:t.problem};if(e.errors.length>0)return{tone:`bad`,title:`The workload cannot run`};if(e.coverage?.gaps.length)return{tone:`bad`,title:`The seeds did not exercise the whole workload`};if(t.exit!==0)return{tone:`bad`,title:`The simulator ended with exit code ${t.exit}`};let a=r?.invariants??[],o=a.length?`${a.join(`, `)} held after every commit.`:`There is no @invariant, so only the built-in checkers ran.`;return{tone:`ok`,title:`${x(u(e),`seed`)} passed`,detail:o}}(e),{start:s,failure:c,coverage:l}=e;return o(`div`,{class:`sheet sim-outcome`,role:`region`,"aria-label":`Outcome`,tabIndex:0,children:[o(`div`,{role:`status`,children:[o(`h2`,{class:r,children:i}),a&&o(`p`,{class:`muted`,children:a}),s?.generated&&o(`p`,{class:`muted`,children:`The workload has no steps, so generated operations run.`})]}),e.errors.length>0&&o(dn,{run:e,onFault:t}),c&&o(tr,{failure:c,onReport:()=>n(c)}),s&&o(er,{run:e,start:s}),l&&o(nr,{coverage:l})]})}function dn({run:e,onFault:t}){return o(`ul`,{class:`errors all card`,"aria-label":`Errors`,children:e.errors.map((n,r)=>{let i=B(e,n,U.value),a=[n.file,n.line,n.column].filter(Boolean).join(`:`);return o(`li`,{children:[i?o(`button`,{type:`button`,class:`link mono`,onClick:()=>t(i),children:a}):a&&o(`span`,{class:`mono muted`,children:a}),o(`span`,{children:n.message})]},r)})})}function er({run:e,start:t}){let n=an(e,t);return o(N,{title:`Seeds`,aside:o(`span`,{class:`muted`,children:n}),children:o(`div`,{class:`sim-seeds`,role:`img`,"aria-label":n,children:Array.from({length:t.seeds},(n,r)=>{let i=e.seeds.get(t.from+r);return o(`span`,{"data-verdict":i?.verdict,title:((e,t)=>`Seed ${e}: ${t?ln[t.verdict]:`not run`}${t?.checker?` (${t.checker})`:``}`)(t.from+r,i)},r)})})})}function tr({failure:e,onReport:t}){let{seed:n,story:r,plan:i,page:a}=e,[s,...c]=r.trimEnd().split(`
`);return o(N,{title:`Story`,children:[o(`p`,{class:`sim-headline`,children:s?.replace(/^FAIL /,``)}),c.length>0&&o(`pre`,{class:`sim-story`,children:c.map((e,t)=>o(`span`,{children:`${e.replace(/^ {2}/,``)}
`},t))}),o(`p`,{class:`related`,children:[a&&o(`button`,{type:`button`,class:`run`,onClick:t,children:`Show the report`}),o(`button`,{type:`button`,class:`plain`,onClick:()=>_(`${n}.toml`,[i],`application/toml`),children:`Download the plan`}),a&&o(`button`,{type:`button`,class:`plain`,onClick:()=>_(`${n}.html`,[a],`text/html`),children:`Download the report`})]}),o(`p`,{class:`muted`,children:[o(`code`,{children:[`vivarium sim replay `,n,`.toml`]}),` repeats it exactly.`]})]})}function nr({coverage:e}){return o(N,{title:`Coverage`,children:[e.gaps.length>0&&o(`ul`,{class:`errors all`,"aria-label":`Gaps`,children:e.gaps.map(e=>o(`li`,{children:e},e))}),o(`div`,{class:`gridbox`,role:`region`,"aria-label":`Steps`,tabIndex:0,children:o(`table`,{class:`grid`,children:[o(`thead`,{children:o(`tr`,{children:[o(`th`,{children:`Step`}),o(`th`,{class:`number`,children:`Succeeded`}),o(`th`,{class:`number`,children:`Refused`}),o(`th`,{children:`Commonest refusal`})]})}),o(`tbody`,{children:e.steps.map(({name:e,succeeded:t,refused:n,refusal:r})=>o(`tr`,{children:[o(`td`,{class:`mono`,children:e}),o(`td`,{class:`number`,children:b(t)}),o(`td`,{class:`number`,children:b(n)}),o(`td`,{class:`wrap muted sim-refusal`,children:r})]},e))})]})})]})}var X=`${r}/playground/report.html`;function rr({report:e}){let t=ir(!1),n=n=>{t.current||(t.current=!0,n.contentWindow?.postMessage(e.html,`*`))};return o(`iframe`,{class:`sim-frame`,title:`Report ${e.name}`,sandbox:`allow-scripts`,src:X,onLoad:e=>n(e.currentTarget)})}var te=e(`Outcome`,`Report`);function ar({availability:e,view:t,onView:n,isWide:r,onWide:i,onFault:s}){let c=e=>e&&cn(e).then(()=>n(`Report`),e=>d(a(e))),T=()=>{let e=Object.assign(document.createElement(`input`),{type:`file`,accept:`.html`});e.addEventListener(`change`,()=>c(e.files?.[0])),e.click()},f=({seed:e,page:t})=>{t&&K.value?.html!==t&&(K.value={name:`${e}.html`,html:t}),n(`Report`)},k=ue(([e])=>c(e));l(`simulation`,[{name:`Open a saved report`,keywords:`simulation html failure`,act:T}],[]);let b=w(()=>K.value&&o(rr,{report:K.value},S()),[K.value]);return o(`div`,{class:`column grow sim-results`,"data-over":k||void 0,children:[o(`div`,{class:`bar`,children:[o(F,{label:`Results`,tabs:te,value:t,onChange:n}),o(`span`,{class:`grow`}),t===`Report`&&b&&o(`button`,{type:`button`,class:`ghost sim-widen`,"aria-pressed":r,onClick:()=>i(!r),children:`Full width`}),o(`button`,{type:`button`,class:`ghost`,onClick:T,children:`Open a report`})]}),t===`Report`?b??o(or,{}):G.value?o(un,{run:G.value,onFault:s,onReport:f}):e?.reason?o(cr,{reason:e.reason}):o(sr,{})]})}function or(){return o(`div`,{class:`empty`,children:[o(`h2`,{children:`No report yet`}),o(`p`,{children:[`A report shows a failed run on a time axis. Open one that `,o(`code`,{children:`vivarium sim`}),` has saved in`,` `,o(`code`,{children:`sim-failures`}),`, or drop it here. It stays in this browser.`]})]})}function sr(){return o(`div`,{class:`sheet sim-outcome`,role:`region`,"aria-label":`Outcome`,tabIndex:0,children:[o(`div`,{children:[o(`h2`,{children:`Test your application under faults`}),o(`p`,{class:`muted`,children:`Each seed runs the workload on a simulated cluster with this schema: concurrent clients, crashes, partitions and lost answers. Your records are neither read nor changed.`})]}),o(`dl`,{class:`sim-directives`,children:[o(`dt`,{children:`@setup`}),o(`dd`,{children:`A mutation that runs before the faults.`}),o(`dt`,{children:`@step(flow: "buy")`}),o(`dd`,{children:`A step of a flow. One client runs the steps in order.`}),o(`dt`,{children:`@export(as: "seen")`}),o(`dd`,{children:`Keeps a field's value for the later steps.`}),o(`dt`,{children:`@draw(min: 1, max: 3)`}),o(`dd`,{children:`Chooses a variable's value.`}),o(`dt`,{children:`@invariant(expr: "…")`}),o(`dd`,{children:`A query whose answer is checked after every commit.`})]})]})}function cr({reason:e}){return o(`div`,{class:`sheet sim-outcome`,role:`region`,"aria-label":`Outcome`,tabIndex:0,children:[o(`div`,{children:[o(`h2`,{children:`Simulations cannot be started here`}),o(`p`,{class:`muted`,children:e.split("`").map((e,t)=>t%2?o(`code`,{children:e},t):e)})]}),o(`div`,{children:[o(`p`,{children:`Run the workload on your own machine, and open its report here:`}),o(`pre`,{children:`vivarium sim run schema.graphql workload.graphql`}),o(`button`,{type:`button`,class:`plain`,disabled:!U.value.trim(),onClick:()=>_(`workload.graphql`,[U.value]),children:`Download the workload`})]})]})}var Z=`sim-options`,lr=2**32-1;function ur({seedsMax:e,schemaDraft:t,onRun:n}){let{seeds:r,from:i,allow:a,migrates:s}=W.value,c=e=>{W.value={...W.value,...e}},l=e=>({value:W.value[e],onInput:t=>c({[e]:t.currentTarget.value})});return o(`form`,{id:Z,class:`bar wraps foot sim-options`,"aria-label":`Options of the run`,onSubmit:e=>{e.preventDefault(),n({workload:U.value,migrate:s?t:void 0,seeds:Number(r),from:Number(i),allow:a.split(/[\s,]+/).filter(Boolean)})},children:[o(`label`,{class:`check`,children:[`Seeds `,o(`input`,{type:`number`,required:!0,min:1,max:e,...l(`seeds`)})]}),o(`label`,{class:`check`,children:[`First seed `,o(`input`,{type:`number`,required:!0,min:0,max:lr,...l(`from`)})]}),o(`label`,{class:`check sim-allow`,title:`Findings that you intend, separated by spaces`,children:[`Allow `,o(`input`,{class:`grow`,placeholder:`lost-update:Buy`,spellcheck:!1,...l(`allow`)})]}),t&&o(`label`,{class:`check`,children:[o(`input`,{type:`checkbox`,checked:s,onChange:()=>c({migrates:!s})}),`Migrate to the draft of the Schema page`]}),o(`button`,{type:`submit`,hidden:!0})]})}var Q=e=>({available:!1,reason:e,seedsMax:0});async function dr(){return f.value?ot().catch(e=>Q(a(e))):Q("They need an admin of `vivarium serve --dev` or `vivarium demo`.")}function ei(){let e=se(),t=z(dr,[f.value]).value,[n,r]=C(`Workload`),[i,a]=C(`Outcome`),[s,c]=C(!1);g(()=>Y,[]),g(()=>{t?.reason&&r(`Results`)},[t?.reason]);let l=e=>{a(e),r(`Results`)},T=t=>{re(()=>{r(`Workload`),c(!1)}),e.current&&t?et(e.current,ce(e.current,t.line,t.column)):e.current?.focus()};return o(`div`,{class:`page`,children:[o(ie,{to:`editor`,focus:T}),o(nt,{id:`simulation`,panes:[{name:`Workload`,class:s&&i===`Report`?`sim-aside`:``,content:o(ti,{editor:e,availability:t,onRun:e=>{l(`Outcome`),sn(e)}})},{name:`Results`,content:o(ar,{availability:t,view:i,isWide:s,onView:l,onWide:c,onFault:T})}],shown:n,onShow:r})]})}function $(){return document.forms.namedItem(Z)?.requestSubmit(),!0}function ti({editor:e,availability:t,onRun:n}){let r=t?.available===!0,i=w(tn,[]),s=z(M).value?.sdl,l=function(e,t){let n=z(async()=>c.value&&dt(await O()),[c.value]).value;g(()=>{e.current&&n&&it(e.current,n)},[n]);let r=t&&ne.value.length>0,i=()=>U.peek().trim()===``,o=e=>d(a(e));g(()=>{r&&i()&&L().then(t=>e.current&&i()&&tt(e.current,t),o)},[r]);let s=t=>{let n=U.peek();e.current&&n!==t&&(q(e.current,t),n.trim()&&d(`The workload was replaced.`,{name:`Undo`,act:()=>e.current?q(e.current,n):J(n),applies:()=>U.value===t}))};return()=>r?L().then(s,o):d(`This database has no collections yet.`)}(e,r),T=G.value,f=w(()=>T?.errors.flatMap(e=>B(T,e,U.peek())??[]),[T?.errors]);j($,Y);let k=T&&!T.end;return o(ae,{children:[o(`div`,{class:`bar`,children:[o(`h1`,{class:`title sim-title grow`,children:`Simulation`}),o(`button`,{type:`button`,class:`ghost`,title:`Replace the text with operations for this schema`,disabled:!r||k,onClick:l,children:`Generate`}),o(`button`,{type:`button`,class:k?`run stop`:`run`,disabled:!r,onClick:k?Y:$,children:[k?`Stop`:`Run`,` `,o(`kbd`,{class:`optional`,children:ee(D[k?`cancel`:`run`].key)})]})]}),o(`div`,{class:`grow`,children:o(de,{label:`Workload`,doc:U.peek(),language:i,keys:[{key:D.run.key,run:$}],onChange:J,faults:f,view:e})}),r&&o(ur,{seedsMax:t.seedsMax,schemaDraft:s,onRun:n})]})}export{ei as default};