import{$n as e,E,Et as ee,Fn as u,Ft as i,I as a,L as t,Ln as s,Rt as c,St as l,T,Tt as d,Un as f,Vn as A,Wt as k,_n as O,ar as g,b,bn as v,bt as y,ct as n,er as _,et,fr as r,ir as S,n as C,pr as D,t as ne,tr,ut,vr as ae,x,yt as oe}from"./app.js";import{C as se,Cn as ce,G as le,J as ue,T as de,U as te,W as tt,X as at,Y as rt,_n as it,nt,q,w}from"./Query.js";import{h,m,p,pt as j}from"./codemirror.js";import{t as M}from"./useRunKeys.js";import{p as N}from"./declared.js";import{t as P}from"./Card.js";var F=`/admin/simulation`,I={method:`POST`,headers:{"content-type":`application/json`}},ot=async()=>u((await s(F)).json());async function L(){let e=await s(`${F}/init`,{...I,body:`{}`});return(await u(e.json())).workload}async function*st(e,t){let{body:n}=await s(F,{...I,signal:t,body:JSON.stringify(e)});n&&(yield*ct(n))}async function*ct(e){let[t,n]=[e.getReader(),new TextDecoder],r=``;for(let e=await u(t.read());!e.done;e=await u(t.read())){let t=(r+n.decode(e.value,{stream:!0})).split(`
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
`,R=m.VariableDefinition;Array.isArray(R)&&R.push(h(`Directive`));var ie=/^Variable "\$\w+" is never used/,dt=e=>it(ce(`${e}
${lt}`)),en=(e,t,n)=>{let{state:r}=p(t,n,1);return r.kind!==`Directive`||r.prevState?.kind!==`VariableDefinition`?de(e,t,n):[{label:`draw`,info:e.getDirective(`draw`)?.description??void 0}]},tn=()=>[se({suggest:en,ignored:ie}),j.lineWrapping],nn=e=>({request:e,errors:[],seeds:new Map});function rn(e,t){switch(t.event){case`error`:return{...e,errors:[...e.errors,t]};case`start`:return{...e,start:t};case`seed`:return{...e,seeds:new Map(e.seeds).set(t.seed,t)};case`minimising`:return{...e,minimising:t};case`failure`:return{...e,failure:t};case`coverage`:return{...e,coverage:t};case`end`:return{...e,end:{exit:t.exit}};case`aborted`:return{...e,end:{problem:t.message}};default:return e}}var z=e=>[...e.seeds.values()].filter(e=>e.verdict===`pass`).length;function an(e,{seeds:t}){let n=[...e.seeds.values()].reduce((e,t)=>e+t.virtual_ms,0)/1e3;return`${b(z(e))} of ${x(t,`seed`)} passed, ${b(Math.round(n))} s simulated`}function B(e,{file:t,line:n,column:r,message:i},a){if(t===`workload.graphql`&&n&&a===e.request.workload)return{line:n,column:[...a.split(`
`)[n-1]??``].slice(0,(r??1)-1).join(``).length+1,message:i}}var V=D(`simulation.draft`),H=16e6,on=`Vivarium simulation</title>`,U=e(n(V)??``),W=e({seeds:`100`,from:`1`,allow:``,migrates:!1}),G=e(void 0),K=e(void 0),o;function J(e){U.value=e,ut(V,e)}async function sn(e){if(o)return;o=new AbortController;let t=nn(e);G.value=t,K.value=void 0;let n={problem:`The connection ended before the run did.`};try{for await(let n of st(e,o.signal))if(t=rn(t,n),G.value=t,n.event===`failure`&&n.page&&(K.value={name:`${n.seed}.html`,html:n.page}),t.end)break}catch(e){n=A(e)?`stopped`:{problem:f(e)},Y()}o=void 0,G.value={end:n,...t}}var Y=()=>o?.abort();async function cn(e){if(e.size>H)throw Error(`${e.name} is larger than ${T(H)}.`);let t=await e.text();if(!t.includes(on))throw Error(`${e.name} is not the report of a simulation. Open an .html file of sim-failures.`);K.value={name:e.name,html:t}}var ln={pass:`passed`,fail:`failed`,invalid:`invalid`,unknown:`no verdict`};function un({run:e,onFault:t,onReport:n}){let{tone:r,title:i,detail:a}=function(e){let{end:t,failure:n,start:r,minimising:i}=e;if(n?.of_vivarium)return{tone:`bad`,title:`Seed ${n.seed} found a fault of Vivarium`,detail:`Your application is not the cause. Please download the plan and report it.`};if(n)return{tone:`bad`,title:`Seed ${n.seed} failed`};if(!t&&i){let e=`Down to ${x(i.flows,`flow`)} and ${x(i.faults,`fault`)}.`;return{tone:`warn`,title:`Minimising the failure of seed ${i.seed}`,detail:e}}if(!t)return{title:r?`Running`:`Checking the workload`};if(t===`stopped`)return{tone:`warn`,title:`Stopped`};if(`problem`in t)return{tone:`bad`,title:`The run did not finish`,detail:t.problem};if(e.errors.length>0)return{tone:`bad`,title:`The workload cannot run`};if(e.coverage?.gaps.length)return{tone:`bad`,title:`The seeds did not exercise the whole workload`};if(t.exit!==0)return{tone:`bad`,title:`The simulator ended with exit code ${t.exit}`};let a=r?.invariants??[],E=a.length?`${a.join(`, `)} held after every commit.`:`There is no @invariant, so only the built-in checkers ran.`;return{tone:`ok`,title:`${x(z(e),`seed`)} passed`,detail:E}}(e),{start:E,failure:s,coverage:c}=e;return d(`div`,{class:`sheet sim-outcome`,role:`region`,"aria-label":`Outcome`,tabIndex:0,children:[d(`div`,{role:`status`,children:[d(`h2`,{class:r,children:i}),a&&d(`p`,{class:`muted`,children:a}),E?.generated&&d(`p`,{class:`muted`,children:`The workload has no steps, so generated operations run.`})]}),e.errors.length>0&&d(dn,{run:e,onFault:t}),s&&d(re,{failure:s,onReport:()=>n(s)}),E&&d(er,{run:e,start:E}),c&&d(nr,{coverage:c})]})}function dn({run:e,onFault:t}){return d(`ul`,{class:`errors all card`,"aria-label":`Errors`,children:e.errors.map((n,r)=>{let i=B(e,n,U.value),a=[n.file,n.line,n.column].filter(Boolean).join(`:`);return d(`li`,{children:[i?d(`button`,{type:`button`,class:`link mono`,onClick:()=>t(i),children:a}):a&&d(`span`,{class:`mono muted`,children:a}),d(`span`,{children:n.message})]},r)})})}function er({run:e,start:t}){let n=an(e,t);return d(P,{title:`Seeds`,aside:d(`span`,{class:`muted`,children:n}),children:d(`div`,{class:`sim-seeds`,role:`img`,"aria-label":n,children:Array.from({length:t.seeds},(n,r)=>{let i=e.seeds.get(t.from+r);return d(`span`,{"data-verdict":i?.verdict,title:((e,t)=>`Seed ${e}: ${t?ln[t.verdict]:`not run`}${t?.checker?` (${t.checker})`:``}`)(t.from+r,i)},r)})})})}function re({failure:e,onReport:t}){let{seed:n,story:r,plan:i,page:a}=e,[E,...s]=r.trimEnd().split(`
`);return d(P,{title:`Story`,children:[d(`p`,{class:`sim-headline`,children:E?.replace(/^FAIL /,``)}),s.length>0&&d(`pre`,{class:`sim-story`,children:s.map((e,t)=>d(`span`,{children:`${e.replace(/^ {2}/,``)}
`},t))}),d(`p`,{class:`related`,children:[a&&d(`button`,{type:`button`,class:`run`,onClick:t,children:`Show the report`}),d(`button`,{type:`button`,class:`plain`,onClick:()=>y(`${n}.toml`,[i],`application/toml`),children:`Download the plan`}),a&&d(`button`,{type:`button`,class:`plain`,onClick:()=>y(`${n}.html`,[a],`text/html`),children:`Download the report`})]}),d(`p`,{class:`muted`,children:[d(`code`,{children:[`vivarium sim replay `,n,`.toml`]}),` repeats it exactly.`]})]})}function nr({coverage:e}){return d(P,{title:`Coverage`,children:[e.gaps.length>0&&d(`ul`,{class:`errors all`,"aria-label":`Gaps`,children:e.gaps.map(e=>d(`li`,{children:e},e))}),d(`div`,{class:`gridbox`,role:`region`,"aria-label":`Steps`,tabIndex:0,children:d(`table`,{class:`grid`,children:[d(`thead`,{children:d(`tr`,{children:[d(`th`,{children:`Step`}),d(`th`,{class:`number`,children:`Succeeded`}),d(`th`,{class:`number`,children:`Refused`}),d(`th`,{children:`Commonest refusal`})]})}),d(`tbody`,{children:e.steps.map(({name:e,succeeded:t,refused:n,refusal:r})=>d(`tr`,{children:[d(`td`,{class:`mono`,children:e}),d(`td`,{class:`number`,children:b(t)}),d(`td`,{class:`number`,children:b(n)}),d(`td`,{class:`wrap muted sim-refusal`,children:r})]},e))})]})})]})}var X=`${r}/playground/report.html`;function rr({report:e}){let t=tr(!1),n=n=>{t.current||(t.current=!0,n.contentWindow?.postMessage(e.html,`*`))};return d(`iframe`,{class:`sim-frame`,title:`Report ${e.name}`,sandbox:`allow-scripts`,src:X,onLoad:e=>n(e.currentTarget)})}var ir=t(`Outcome`,`Report`);function ar({availability:e,view:t,onView:n,isWide:r,onWide:i,onFault:E}){let s=e=>e&&cn(e).then(()=>n(`Report`),e=>l(f(e))),c=()=>{let e=Object.assign(document.createElement(`input`),{type:`file`,accept:`.html`});e.addEventListener(`change`,()=>s(e.files?.[0])),e.click()},T=({seed:e,page:t})=>{t&&K.value?.html!==t&&(K.value={name:`${e}.html`,html:t}),n(`Report`)},A=te(([e])=>s(e));oe(`simulation`,[{name:`Open a saved report`,keywords:`simulation html failure`,act:c}],[]);let k=_(()=>K.value&&d(rr,{report:K.value},et()),[K.value]);return d(`div`,{class:`column grow sim-results`,"data-over":A||void 0,children:[d(`div`,{class:`bar`,children:[d(a,{label:`Results`,tabs:ir,value:t,onChange:n}),d(`span`,{class:`grow`}),t===`Report`&&k&&d(`button`,{type:`button`,class:`ghost sim-widen`,"aria-pressed":r,onClick:()=>i(!r),children:`Full width`}),d(`button`,{type:`button`,class:`ghost`,onClick:c,children:`Open a report`})]}),t===`Report`?k??d(or,{}):G.value?d(un,{run:G.value,onFault:E,onReport:T}):e?.reason?d(cr,{reason:e.reason}):d(sr,{})]})}function or(){return d(`div`,{class:`empty`,children:[d(`h2`,{children:`No report yet`}),d(`p`,{children:[`A report shows a failed run on a time axis. Open one that `,d(`code`,{children:`vivarium sim`}),` has saved in`,` `,d(`code`,{children:`sim-failures`}),`, or drop it here. It stays in this browser.`]})]})}function sr(){return d(`div`,{class:`sheet sim-outcome`,role:`region`,"aria-label":`Outcome`,tabIndex:0,children:[d(`div`,{children:[d(`h2`,{children:`Test your application under faults`}),d(`p`,{class:`muted`,children:`Each seed runs the workload on a simulated cluster with this schema: concurrent clients, crashes, partitions and lost answers. Your records are neither read nor changed.`})]}),d(`dl`,{class:`sim-directives`,children:[d(`dt`,{children:`@setup`}),d(`dd`,{children:`A mutation that runs before the faults.`}),d(`dt`,{children:`@step(flow: "buy")`}),d(`dd`,{children:`A step of a flow. One client runs the steps in order.`}),d(`dt`,{children:`@export(as: "seen")`}),d(`dd`,{children:`Keeps a field's value for the later steps.`}),d(`dt`,{children:`@draw(min: 1, max: 3)`}),d(`dd`,{children:`Chooses a variable's value.`}),d(`dt`,{children:`@invariant(expr: "…")`}),d(`dd`,{children:`A query whose answer is checked after every commit.`})]})]})}function cr({reason:e}){return d(`div`,{class:`sheet sim-outcome`,role:`region`,"aria-label":`Outcome`,tabIndex:0,children:[d(`div`,{children:[d(`h2`,{children:`Simulations cannot be started here`}),d(`p`,{class:`muted`,children:e.split("`").map((e,t)=>t%2?d(`code`,{children:e},t):e)})]}),d(`div`,{children:[d(`p`,{children:`Run the workload on your own machine, and open its report here:`}),d(`pre`,{children:`vivarium sim run schema.graphql workload.graphql`}),d(`button`,{type:`button`,class:`plain`,disabled:!U.value.trim(),onClick:()=>y(`workload.graphql`,[U.value]),children:`Download the workload`})]})]})}var Z=`sim-options`,lr=2**32-1;function ur({seedsMax:e,schemaDraft:t,onRun:n}){let{seeds:r,from:i,allow:a,migrates:E}=W.value,s=e=>{W.value={...W.value,...e}},c=e=>({value:W.value[e],onInput:t=>s({[e]:t.currentTarget.value})});return d(`form`,{id:Z,class:`bar wraps foot sim-options`,"aria-label":`Options of the run`,onSubmit:e=>{e.preventDefault(),n({workload:U.value,migrate:E?t:void 0,seeds:Number(r),from:Number(i),allow:a.split(/[\s,]+/).filter(Boolean)})},children:[d(`label`,{class:`check`,children:[`Seeds `,d(`input`,{type:`number`,required:!0,min:1,max:e,...c(`seeds`)})]}),d(`label`,{class:`check`,children:[`First seed `,d(`input`,{type:`number`,required:!0,min:0,max:lr,...c(`from`)})]}),d(`label`,{class:`check sim-allow`,title:`Findings that you intend, separated by spaces`,children:[`Allow `,d(`input`,{class:`grow`,placeholder:`lost-update:Buy`,spellcheck:!1,...c(`allow`)})]}),t&&d(`label`,{class:`check`,children:[d(`input`,{type:`checkbox`,checked:E,onChange:()=>s({migrates:!E})}),`Migrate to the draft of the Schema page`]}),d(`button`,{type:`submit`,hidden:!0})]})}var Q=e=>({available:!1,reason:e,seedsMax:0});async function dr(){return c.value?ot().catch(e=>Q(f(e))):Q("They need an admin of `vivarium serve --dev` or `vivarium demo`.")}function ei(){let e=le(),t=E(dr,[c.value]).value,[n,r]=S(`Workload`),[i,a]=S(`Outcome`),[s,l]=S(!1);g(()=>Y,[]),g(()=>{t?.reason&&r(`Results`)},[t?.reason]);let T=e=>{a(e),r(`Results`)},f=t=>{C(()=>{r(`Workload`),l(!1)}),e.current&&t?at(e.current,ue(e.current,t.line,t.column)):e.current?.focus()};return d(`div`,{class:`page`,children:[d(ne,{to:`editor`,focus:f}),d(nt,{id:`simulation`,panes:[{name:`Workload`,class:s&&i===`Report`?`sim-aside`:``,content:d(ti,{editor:e,availability:t,onRun:e=>{T(`Outcome`),sn(e)}})},{name:`Results`,content:d(ar,{availability:t,view:i,isWide:s,onView:T,onWide:l,onFault:f})}],shown:n,onShow:r})]})}function $(){return document.forms.namedItem(Z)?.requestSubmit(),!0}function ti({editor:e,availability:t,onRun:n}){let r=t?.available===!0,a=_(tn,[]),s=E(N).value?.sdl,c=function(e,t){let n=E(async()=>i.value&&dt(await k()),[i.value]).value;g(()=>{e.current&&n&&w(e.current,n)},[n]);let r=t&&ee.value.length>0,a=()=>U.peek().trim()===``,s=e=>l(f(e));g(()=>{r&&a()&&L().then(t=>e.current&&a()&&rt(e.current,t),s)},[r]);let c=t=>{let n=U.peek();e.current&&n!==t&&(q(e.current,t),n.trim()&&l(`The workload was replaced.`,{name:`Undo`,act:()=>e.current?q(e.current,n):J(n)}))};return()=>r?L().then(c,s):l(`This database has no collections yet.`)}(e,r),T=G.value,A=_(()=>T?.errors.flatMap(e=>B(T,e,U.peek())??[]),[T?.errors]);M($,Y);let b=T&&!T.end;return d(ae,{children:[d(`div`,{class:`bar`,children:[d(`h1`,{class:`title sim-title grow`,children:`Simulation`}),d(`button`,{type:`button`,class:`ghost`,title:`Replace the text with operations for this schema`,disabled:!r||b,onClick:c,children:`Generate`}),d(`button`,{type:`button`,class:b?`run stop`:`run`,disabled:!r,onClick:b?Y:$,children:[b?`Stop`:`Run`,` `,d(`kbd`,{class:`optional`,children:v(O[b?`cancel`:`run`].key)})]})]}),d(`div`,{class:`grow`,children:d(tt,{label:`Workload`,doc:U.peek(),language:a,keys:[{key:O.run.key,run:$}],onChange:J,faults:A,view:e})}),r&&d(ur,{seedsMax:t.seedsMax,schemaDraft:s,onRun:n})]})}export{ei as default};