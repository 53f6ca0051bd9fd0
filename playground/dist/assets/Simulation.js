import{$n as c,Bn as u,E,Et as _,Ft as i,Hn as a,I,In as s,L as e,Pn as l,Qn as t,Rt as d,St as O,T,Tt as A,Wt as h,_r as N,b,bt as v,ct as n,dr as r,er,et,fr as ne,gn as j,ir as S,n as C,rr as w,t as re,ut,x,yn as ae,yt as oe}from"./app.js";import{$ as se,C as ce,J as le,Q as ue,T as de,X,Y as te,Z as tt,hn as nt,ot,q as it,w as at,xn as D}from"./Query.js";import{f,it as k,m,p}from"./codemirror.js";import{t as M}from"./useRunKeys.js";import{g}from"./declared.js";import{t as P}from"./Card.js";var F=`/admin/simulation`,o={method:`POST`,headers:{"content-type":`application/json`}},rt=async()=>l((await s(F)).json());async function L(){let e=await s(`${F}/init`,{...o,body:`{}`});return(await l(e.json())).workload}async function*st(e,t){let{body:n}=await s(F,{...o,signal:t,body:JSON.stringify(e)});n&&(yield*ct(n))}async function*ct(e){let[t,n]=[e.getReader(),new TextDecoder],r=``;for(let e=await l(t.read());!e.done;e=await l(t.read())){let t=(r+n.decode(e.value,{stream:!0})).split(`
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
`,R=p.VariableDefinition;Array.isArray(R)&&R.push(m(`Directive`));var ie=/^Variable "\$\w+" is never used/,dt=e=>nt(D(`${e}
${lt}`)),en=(e,t,n)=>{let{state:r}=f(t,n,1);return r.kind!==`Directive`||r.prevState?.kind!==`VariableDefinition`?de(e,t,n):[{label:`draw`,info:e.getDirective(`draw`)?.description??void 0}]},tn=()=>[ce({suggest:en,ignored:ie}),k.lineWrapping],nn=e=>({request:e,errors:[],seeds:new Map});function rn(e,t){switch(t.event){case`error`:return{...e,errors:[...e.errors,t]};case`start`:return{...e,start:t};case`seed`:return{...e,seeds:new Map(e.seeds).set(t.seed,t)};case`minimising`:return{...e,minimising:t};case`failure`:return{...e,failure:t};case`coverage`:return{...e,coverage:t};case`end`:return{...e,end:{exit:t.exit}};case`aborted`:return{...e,end:{problem:t.message}};default:return e}}var z=e=>[...e.seeds.values()].filter(e=>e.verdict===`pass`).length;function an(e,{seeds:t}){let n=[...e.seeds.values()].reduce((e,t)=>e+t.virtual_ms,0)/1e3;return`${b(z(e))} of ${x(t,`seed`)} passed, ${b(Math.round(n))} s simulated`}function B(e,{file:t,line:n,column:r,message:i},a){if(t===`workload.graphql`&&n&&a===e.request.workload)return{line:n,column:[...a.split(`
`)[n-1]??``].slice(0,(r??1)-1).join(``).length+1,message:i}}var V=ne(`simulation.draft`),H=16e6,on=`Vivarium simulation</title>`,U=t(n(V)??``),W=t({seeds:`100`,from:`1`,allow:``,migrates:!1}),G=t(void 0),K=t(void 0),q;function J(e){U.value=e,ut(V,e)}async function sn(e){if(q)return;q=new AbortController;let t=nn(e);G.value=t,K.value=void 0;let n={problem:`The connection ended before the run did.`};try{for await(let n of st(e,q.signal))if(t=rn(t,n),G.value=t,n.event===`failure`&&n.page&&(K.value={name:`${n.seed}.html`,html:n.page}),t.end)break}catch(e){n=u(e)?`stopped`:{problem:a(e)},Y()}q=void 0,G.value={end:n,...t}}var Y=()=>q?.abort();async function cn(e){if(e.size>H)throw Error(`${e.name} is larger than ${T(H)}.`);let t=await e.text();if(!t.includes(on))throw Error(`${e.name} is not the report of a simulation. Open an .html file of sim-failures.`);K.value={name:e.name,html:t}}var ln={pass:`passed`,fail:`failed`,invalid:`invalid`,unknown:`no verdict`};function un({run:e,onFault:t,onReport:n}){let{tone:r,title:i,detail:a}=function(e){let{end:t,failure:n,start:r,minimising:i}=e;if(n?.of_vivarium)return{tone:`bad`,title:`Seed ${n.seed} found a fault of Vivarium`,detail:`Your application is not the cause. Please download the plan and report it.`};if(n)return{tone:`bad`,title:`Seed ${n.seed} failed`};if(!t&&i){let e=`Down to ${x(i.flows,`flow`)} and ${x(i.faults,`fault`)}.`;return{tone:`warn`,title:`Minimising the failure of seed ${i.seed}`,detail:e}}if(!t)return{title:r?`Running`:`Checking the workload`};if(t===`stopped`)return{tone:`warn`,title:`Stopped`};if(`problem`in t)return{tone:`bad`,title:`The run did not finish`,detail:t.problem};if(e.errors.length>0)return{tone:`bad`,title:`The workload cannot run`};if(e.coverage?.gaps.length)return{tone:`bad`,title:`The seeds did not exercise the whole workload`};if(t.exit!==0)return{tone:`bad`,title:`The simulator ended with exit code ${t.exit}`};let a=r?.invariants??[],I=a.length?`${a.join(`, `)} held after every commit.`:`There is no @invariant, so only the built-in checkers ran.`;return{tone:`ok`,title:`${x(z(e),`seed`)} passed`,detail:I}}(e),{start:I,failure:s,coverage:c}=e;return A(`div`,{class:`sheet sim-outcome`,role:`region`,"aria-label":`Outcome`,tabIndex:0,children:[A(`div`,{role:`status`,children:[A(`h2`,{class:r,children:i}),a&&A(`p`,{class:`muted`,children:a}),I?.generated&&A(`p`,{class:`muted`,children:`The workload has no steps, so generated operations run.`})]}),e.errors.length>0&&A(dn,{run:e,onFault:t}),s&&A(tr,{failure:s,onReport:()=>n(s)}),I&&A(ee,{run:e,start:I}),c&&A(nr,{coverage:c})]})}function dn({run:e,onFault:t}){return A(`ul`,{class:`errors all card`,"aria-label":`Errors`,children:e.errors.map((n,r)=>{let i=B(e,n,U.value),a=[n.file,n.line,n.column].filter(Boolean).join(`:`);return A(`li`,{children:[i?A(`button`,{type:`button`,class:`link mono`,onClick:()=>t(i),children:a}):a&&A(`span`,{class:`mono muted`,children:a}),A(`span`,{children:n.message})]},r)})})}function ee({run:e,start:t}){let n=an(e,t);return A(P,{title:`Seeds`,aside:A(`span`,{class:`muted`,children:n}),children:A(`div`,{class:`sim-seeds`,role:`img`,"aria-label":n,children:Array.from({length:t.seeds},(n,r)=>{let i=e.seeds.get(t.from+r);return A(`span`,{"data-verdict":i?.verdict,title:((e,t)=>`Seed ${e}: ${t?ln[t.verdict]:`not run`}${t?.checker?` (${t.checker})`:``}`)(t.from+r,i)},r)})})})}function tr({failure:e,onReport:t}){let{seed:n,story:r,plan:i,page:a}=e,[I,...s]=r.trimEnd().split(`
`);return A(P,{title:`Story`,children:[A(`p`,{class:`sim-headline`,children:I?.replace(/^FAIL /,``)}),s.length>0&&A(`pre`,{class:`sim-story`,children:s.map((e,t)=>A(`span`,{children:`${e.replace(/^ {2}/,``)}
`},t))}),A(`p`,{class:`related`,children:[a&&A(`button`,{type:`button`,class:`run`,onClick:t,children:`Show the report`}),A(`button`,{type:`button`,class:`plain`,onClick:()=>v(`${n}.toml`,[i],`application/toml`),children:`Download the plan`}),a&&A(`button`,{type:`button`,class:`plain`,onClick:()=>v(`${n}.html`,[a],`text/html`),children:`Download the report`})]}),A(`p`,{class:`muted`,children:[A(`code`,{children:[`vivarium sim replay `,n,`.toml`]}),` repeats it exactly.`]})]})}function nr({coverage:e}){return A(P,{title:`Coverage`,children:[e.gaps.length>0&&A(`ul`,{class:`errors all`,"aria-label":`Gaps`,children:e.gaps.map(e=>A(`li`,{children:e},e))}),A(`div`,{class:`gridbox`,role:`region`,"aria-label":`Steps`,tabIndex:0,children:A(`table`,{class:`grid`,children:[A(`thead`,{children:A(`tr`,{children:[A(`th`,{children:`Step`}),A(`th`,{class:`number`,children:`Succeeded`}),A(`th`,{class:`number`,children:`Refused`}),A(`th`,{children:`Commonest refusal`})]})}),A(`tbody`,{children:e.steps.map(({name:e,succeeded:t,refused:n,refusal:r})=>A(`tr`,{children:[A(`td`,{class:`mono`,children:e}),A(`td`,{class:`number`,children:b(t)}),A(`td`,{class:`number`,children:b(n)}),A(`td`,{class:`wrap muted sim-refusal`,children:r})]},e))})]})})]})}var y=`${r}/playground/report.html`;function rr({report:e}){let t=er(!1),n=n=>{t.current||(t.current=!0,n.contentWindow?.postMessage(e.html,`*`))};return A(`iframe`,{class:`sim-frame`,title:`Report ${e.name}`,sandbox:`allow-scripts`,src:y,onLoad:e=>n(e.currentTarget)})}var ir=e(`Outcome`,`Report`);function ar({availability:e,view:t,onView:n,isWide:r,onWide:i,onFault:s}){let l=e=>e&&cn(e).then(()=>n(`Report`),e=>O(a(e))),u=()=>{let e=Object.assign(document.createElement(`input`),{type:`file`,accept:`.html`});e.addEventListener(`change`,()=>l(e.files?.[0])),e.click()},d=({seed:e,page:t})=>{t&&K.value?.html!==t&&(K.value={name:`${e}.html`,html:t}),n(`Report`)},T=it(([e])=>l(e));oe(`simulation`,[{name:`Open a saved report`,keywords:`simulation html failure`,act:u}],[]);let h=c(()=>K.value&&A(rr,{report:K.value},et()),[K.value]);return A(`div`,{class:`column grow sim-results`,"data-over":T||void 0,children:[A(`div`,{class:`bar`,children:[A(I,{label:`Results`,tabs:ir,value:t,onChange:n}),A(`span`,{class:`grow`}),t===`Report`&&h&&A(`button`,{type:`button`,class:`ghost sim-widen`,"aria-pressed":r,onClick:()=>i(!r),children:`Full width`}),A(`button`,{type:`button`,class:`ghost`,onClick:u,children:`Open a report`})]}),t===`Report`?h??A(or,{}):G.value?A(un,{run:G.value,onFault:s,onReport:d}):e?.reason?A(cr,{reason:e.reason}):A(sr,{})]})}function or(){return A(`div`,{class:`empty`,children:[A(`h2`,{children:`No report yet`}),A(`p`,{children:[`A report shows a failed run on a time axis. Open one that `,A(`code`,{children:`vivarium sim`}),` has saved in`,` `,A(`code`,{children:`sim-failures`}),`, or drop it here. It stays in this browser.`]})]})}function sr(){return A(`div`,{class:`sheet sim-outcome`,role:`region`,"aria-label":`Outcome`,tabIndex:0,children:[A(`div`,{children:[A(`h2`,{children:`Test your application under faults`}),A(`p`,{class:`muted`,children:`Each seed runs the workload on a simulated cluster with this schema: concurrent clients, crashes, partitions and lost answers. Your records are neither read nor changed.`})]}),A(`dl`,{class:`sim-directives`,children:[A(`dt`,{children:`@setup`}),A(`dd`,{children:`A mutation that runs before the faults.`}),A(`dt`,{children:`@step(flow: "buy")`}),A(`dd`,{children:`A step of a flow. One client runs the steps in order.`}),A(`dt`,{children:`@export(as: "seen")`}),A(`dd`,{children:`Keeps a field's value for the later steps.`}),A(`dt`,{children:`@draw(min: 1, max: 3)`}),A(`dd`,{children:`Chooses a variable's value.`}),A(`dt`,{children:`@invariant(expr: "…")`}),A(`dd`,{children:`A query whose answer is checked after every commit.`})]})]})}function cr({reason:e}){return A(`div`,{class:`sheet sim-outcome`,role:`region`,"aria-label":`Outcome`,tabIndex:0,children:[A(`div`,{children:[A(`h2`,{children:`Simulations cannot be started here`}),A(`p`,{class:`muted`,children:e.split("`").map((e,t)=>t%2?A(`code`,{children:e},t):e)})]}),A(`div`,{children:[A(`p`,{children:`Run the workload on your own machine, and open its report here:`}),A(`pre`,{children:`vivarium sim run schema.graphql workload.graphql`}),A(`button`,{type:`button`,class:`plain`,disabled:!U.value.trim(),onClick:()=>v(`workload.graphql`,[U.value]),children:`Download the workload`})]})]})}var Z=`sim-options`,lr=2**32-1;function ur({seedsMax:e,schemaDraft:t,onRun:n}){let{seeds:r,from:i,allow:a,migrates:I}=W.value,s=e=>{W.value={...W.value,...e}},c=e=>({value:W.value[e],onInput:t=>s({[e]:t.currentTarget.value})});return A(`form`,{id:Z,class:`bar wraps foot sim-options`,"aria-label":`Options of the run`,onSubmit:e=>{e.preventDefault(),n({workload:U.value,migrate:I?t:void 0,seeds:Number(r),from:Number(i),allow:a.split(/[\s,]+/).filter(Boolean)})},children:[A(`label`,{class:`check`,children:[`Seeds `,A(`input`,{type:`number`,required:!0,min:1,max:e,...c(`seeds`)})]}),A(`label`,{class:`check`,children:[`First seed `,A(`input`,{type:`number`,required:!0,min:0,max:lr,...c(`from`)})]}),A(`label`,{class:`check sim-allow`,title:`Findings that you intend, separated by spaces`,children:[`Allow `,A(`input`,{class:`grow`,placeholder:`lost-update:Buy`,spellcheck:!1,...c(`allow`)})]}),t&&A(`label`,{class:`check`,children:[A(`input`,{type:`checkbox`,checked:I,onChange:()=>s({migrates:!I})}),`Migrate to the draft of the Schema page`]}),A(`button`,{type:`submit`,hidden:!0})]})}var Q=e=>({available:!1,reason:e,seedsMax:0});async function dr(){return d.value?rt().catch(e=>Q(a(e))):Q("They need an admin of `vivarium serve --dev` or `vivarium demo`.")}function ei(){let e=te(),t=E(dr,[d.value]).value,[n,r]=w(`Workload`),[i,a]=w(`Outcome`),[I,s]=w(!1);S(()=>Y,[]),S(()=>{t?.reason&&r(`Results`)},[t?.reason]);let c=e=>{a(e),r(`Results`)},l=t=>{C(()=>{r(`Workload`),s(!1)}),e.current&&t?se(e.current,tt(e.current,t.line,t.column)):e.current?.focus()};return A(`div`,{class:`page`,children:[A(re,{to:`editor`,focus:l}),A(ot,{id:`simulation`,panes:[{name:`Workload`,class:I&&i===`Report`?`sim-aside`:``,content:A(ti,{editor:e,availability:t,onRun:e=>{c(`Outcome`),sn(e)}})},{name:`Results`,content:A(ar,{availability:t,view:i,isWide:I,onView:c,onWide:s,onFault:l})}],shown:n,onShow:r})]})}function $(){return document.forms.namedItem(Z)?.requestSubmit(),!0}function ti({editor:e,availability:t,onRun:n}){let r=t?.available===!0,I=c(tn,[]),s=E(g).value?.sdl,l=function(e,t){let n=E(async()=>i.value&&dt(await h()),[i.value]).value;S(()=>{e.current&&n&&at(e.current,n)},[n]);let r=t&&_.value.length>0,I=()=>U.peek().trim()===``,s=e=>O(a(e));S(()=>{r&&I()&&L().then(t=>e.current&&I()&&ue(e.current,t),s)},[r]);let c=t=>{let n=U.peek();e.current&&n!==t&&(X(e.current,t),n.trim()&&O(`The workload was replaced.`,{name:`Undo`,act:()=>e.current?X(e.current,n):J(n)}))};return()=>r?L().then(c,s):O(`This database has no collections yet.`)}(e,r),u=G.value,d=c(()=>u?.errors.flatMap(e=>B(u,e,U.peek())??[]),[u?.errors]);M($,Y);let T=u&&!u.end;return A(N,{children:[A(`div`,{class:`bar`,children:[A(`h1`,{class:`title sim-title grow`,children:`Simulation`}),A(`button`,{type:`button`,class:`ghost`,title:`Replace the text with operations for this schema`,disabled:!r||T,onClick:l,children:`Generate`}),A(`button`,{type:`button`,class:T?`run stop`:`run`,disabled:!r,onClick:T?Y:$,children:[T?`Stop`:`Run`,` `,A(`kbd`,{class:`optional`,children:ae(j[T?`cancel`:`run`].key)})]})]}),A(`div`,{class:`grow`,children:A(le,{label:`Workload`,doc:U.peek(),language:I,keys:[{key:j.run.key,run:$}],onChange:J,faults:d,view:e})}),r&&A(ur,{seedsMax:t.seedsMax,schemaDraft:s,onRun:n})]})}export{ei as default};