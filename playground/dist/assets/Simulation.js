import{Ct as l,Dt as te,E,Et as _,Gt as i,Hn as a,I,In as s,It as c,L as e,Rn as u,T,Wn as f,ar as A,b,bt as O,dt,er as t,lt as n,mr as r,n as ne,nr,or as v,pr as ie,t as y,tr as k,tt as C,vn as S,x,xn as ae,xt as w,yr as oe,zt as d}from"./app.js";import{C as se,G as ce,J as le,T as ue,U as de,W as et,X as tt,Y as rt,nt,q,vn as it,w as at,wn as D}from"./Query.js";import{h,m,p,pt as j}from"./codemirror.js";import{t as M}from"./useRunKeys.js";import{p as N}from"./declared.js";import{t as P}from"./Card.js";var F=`/admin/simulation`,o={method:`POST`,headers:{"content-type":`application/json`}},ot=async()=>s((await u(F)).json());async function L(){let e=await u(`${F}/init`,{...o,body:`{}`});return(await s(e.json())).workload}async function*st(e,t){let{body:n}=await u(F,{...o,signal:t,body:JSON.stringify(e)});n&&(yield*ct(n))}async function*ct(e){let[t,n]=[e.getReader(),new TextDecoder],r=``;for(let e=await s(t.read());!e.done;e=await s(t.read())){let t=(r+n.decode(e.value,{stream:!0})).split(`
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
`,R=m.VariableDefinition;Array.isArray(R)&&R.push(h(`Directive`));var ut=/^Variable "\$\w+" is never used/,ee=e=>it(D(`${e}
${lt}`)),en=(e,t,n)=>{let{state:r}=p(t,n,1);return r.kind!==`Directive`||r.prevState?.kind!==`VariableDefinition`?ue(e,t,n):[{label:`draw`,info:e.getDirective(`draw`)?.description??void 0}]},tn=()=>[se({suggest:en,ignored:ut}),j.lineWrapping],nn=e=>({request:e,errors:[],seeds:new Map});function rn(e,t){switch(t.event){case`error`:return{...e,errors:[...e.errors,t]};case`start`:return{...e,start:t};case`seed`:return{...e,seeds:new Map(e.seeds).set(t.seed,t)};case`minimising`:return{...e,minimising:t};case`failure`:return{...e,failure:t};case`coverage`:return{...e,coverage:t};case`end`:return{...e,end:{exit:t.exit}};case`aborted`:return{...e,end:{problem:t.message}};default:return e}}var z=e=>[...e.seeds.values()].filter(e=>e.verdict===`pass`).length;function an(e,{seeds:t}){let n=[...e.seeds.values()].reduce((e,t)=>e+t.virtual_ms,0)/1e3;return`${b(z(e))} of ${x(t,`seed`)} passed, ${b(Math.round(n))} s simulated`}function B(e,{file:t,line:n,column:r,message:i},a){if(t===`workload.graphql`&&n&&a===e.request.workload)return{line:n,column:[...a.split(`
`)[n-1]??``].slice(0,(r??1)-1).join(``).length+1,message:i}}var V=r(`simulation.draft`),H=16e6,on=`Vivarium simulation</title>`,U=t(n(V)??``),W=t({seeds:`100`,from:`1`,allow:``,migrates:!1}),G=t(void 0),K=t(void 0),g;function J(e){U.value=e,dt(V,e)}async function sn(e){if(g)return;g=new AbortController;let t=nn(e);G.value=t,K.value=void 0;let n={problem:`The connection ended before the run did.`};try{for await(let n of st(e,g.signal))if(t=rn(t,n),G.value=t,n.event===`failure`&&n.page&&(K.value={name:`${n.seed}.html`,html:n.page}),t.end)break}catch(e){n=a(e)?`stopped`:{problem:f(e)},Y()}g=void 0,G.value={end:n,...t}}var Y=()=>g?.abort();async function cn(e){if(e.size>H)throw Error(`${e.name} is larger than ${T(H)}.`);let t=await e.text();if(!t.includes(on))throw Error(`${e.name} is not the report of a simulation. Open an .html file of sim-failures.`);K.value={name:e.name,html:t}}var ln={pass:`passed`,fail:`failed`,invalid:`invalid`,unknown:`no verdict`};function un({run:e,onFault:t,onReport:n}){let{tone:r,title:i,detail:a}=function(e){let{end:t,failure:n,start:r,minimising:i}=e;if(n?.of_vivarium)return{tone:`bad`,title:`Seed ${n.seed} found a fault of Vivarium`,detail:`Your application is not the cause. Please download the plan and report it.`};if(n)return{tone:`bad`,title:`Seed ${n.seed} failed`};if(!t&&i){let e=`Down to ${x(i.flows,`flow`)} and ${x(i.faults,`fault`)}.`;return{tone:`warn`,title:`Minimising the failure of seed ${i.seed}`,detail:e}}if(!t)return{title:r?`Running`:`Checking the workload`};if(t===`stopped`)return{tone:`warn`,title:`Stopped`};if(`problem`in t)return{tone:`bad`,title:`The run did not finish`,detail:t.problem};if(e.errors.length>0)return{tone:`bad`,title:`The workload cannot run`};if(e.coverage?.gaps.length)return{tone:`bad`,title:`The seeds did not exercise the whole workload`};if(t.exit!==0)return{tone:`bad`,title:`The simulator ended with exit code ${t.exit}`};let a=r?.invariants??[],I=a.length?`${a.join(`, `)} held after every commit.`:`There is no @invariant, so only the built-in checkers ran.`;return{tone:`ok`,title:`${x(z(e),`seed`)} passed`,detail:I}}(e),{start:I,failure:s,coverage:c}=e;return _(`div`,{class:`sheet sim-outcome`,role:`region`,"aria-label":`Outcome`,tabIndex:0,children:[_(`div`,{role:`status`,children:[_(`h2`,{class:r,children:i}),a&&_(`p`,{class:`muted`,children:a}),I?.generated&&_(`p`,{class:`muted`,children:`The workload has no steps, so generated operations run.`})]}),e.errors.length>0&&_(dn,{run:e,onFault:t}),s&&_(tr,{failure:s,onReport:()=>n(s)}),I&&_(er,{run:e,start:I}),c&&_(re,{coverage:c})]})}function dn({run:e,onFault:t}){return _(`ul`,{class:`errors all card`,"aria-label":`Errors`,children:e.errors.map((n,r)=>{let i=B(e,n,U.value),a=[n.file,n.line,n.column].filter(Boolean).join(`:`);return _(`li`,{children:[i?_(`button`,{type:`button`,class:`link mono`,onClick:()=>t(i),children:a}):a&&_(`span`,{class:`mono muted`,children:a}),_(`span`,{children:n.message})]},r)})})}function er({run:e,start:t}){let n=an(e,t);return _(P,{title:`Seeds`,aside:_(`span`,{class:`muted`,children:n}),children:_(`div`,{class:`sim-seeds`,role:`img`,"aria-label":n,children:Array.from({length:t.seeds},(n,r)=>{let i=e.seeds.get(t.from+r);return _(`span`,{"data-verdict":i?.verdict,title:((e,t)=>`Seed ${e}: ${t?ln[t.verdict]:`not run`}${t?.checker?` (${t.checker})`:``}`)(t.from+r,i)},r)})})})}function tr({failure:e,onReport:t}){let{seed:n,story:r,plan:i,page:a}=e,[I,...s]=r.trimEnd().split(`
`);return _(P,{title:`Story`,children:[_(`p`,{class:`sim-headline`,children:I?.replace(/^FAIL /,``)}),s.length>0&&_(`pre`,{class:`sim-story`,children:s.map((e,t)=>_(`span`,{children:`${e.replace(/^ {2}/,``)}
`},t))}),_(`p`,{class:`related`,children:[a&&_(`button`,{type:`button`,class:`run`,onClick:t,children:`Show the report`}),_(`button`,{type:`button`,class:`plain`,onClick:()=>w(`${n}.toml`,[i],`application/toml`),children:`Download the plan`}),a&&_(`button`,{type:`button`,class:`plain`,onClick:()=>w(`${n}.html`,[a],`text/html`),children:`Download the report`})]}),_(`p`,{class:`muted`,children:[_(`code`,{children:[`vivarium sim replay `,n,`.toml`]}),` repeats it exactly.`]})]})}function re({coverage:e}){return _(P,{title:`Coverage`,children:[e.gaps.length>0&&_(`ul`,{class:`errors all`,"aria-label":`Gaps`,children:e.gaps.map(e=>_(`li`,{children:e},e))}),_(`div`,{class:`gridbox`,role:`region`,"aria-label":`Steps`,tabIndex:0,children:_(`table`,{class:`grid`,children:[_(`thead`,{children:_(`tr`,{children:[_(`th`,{children:`Step`}),_(`th`,{class:`number`,children:`Succeeded`}),_(`th`,{class:`number`,children:`Refused`}),_(`th`,{children:`Commonest refusal`})]})}),_(`tbody`,{children:e.steps.map(({name:e,succeeded:t,refused:n,refusal:r})=>_(`tr`,{children:[_(`td`,{class:`mono`,children:e}),_(`td`,{class:`number`,children:b(t)}),_(`td`,{class:`number`,children:b(n)}),_(`td`,{class:`wrap muted sim-refusal`,children:r})]},e))})]})})]})}var X=`${ie}/playground/report.html`;function rr({report:e}){let t=nr(!1),n=n=>{t.current||(t.current=!0,n.contentWindow?.postMessage(e.html,`*`))};return _(`iframe`,{class:`sim-frame`,title:`Report ${e.name}`,sandbox:`allow-scripts`,src:X,onLoad:e=>n(e.currentTarget)})}var ir=e(`Outcome`,`Report`);function ar({availability:e,view:t,onView:n,isWide:r,onWide:i,onFault:a}){let s=e=>e&&cn(e).then(()=>n(`Report`),e=>l(f(e))),c=()=>{let e=Object.assign(document.createElement(`input`),{type:`file`,accept:`.html`});e.addEventListener(`change`,()=>s(e.files?.[0])),e.click()},u=({seed:e,page:t})=>{t&&K.value?.html!==t&&(K.value={name:`${e}.html`,html:t}),n(`Report`)},T=de(([e])=>s(e));O(`simulation`,[{name:`Open a saved report`,keywords:`simulation html failure`,act:c}],[]);let A=k(()=>K.value&&_(rr,{report:K.value},C()),[K.value]);return _(`div`,{class:`column grow sim-results`,"data-over":T||void 0,children:[_(`div`,{class:`bar`,children:[_(I,{label:`Results`,tabs:ir,value:t,onChange:n}),_(`span`,{class:`grow`}),t===`Report`&&A&&_(`button`,{type:`button`,class:`ghost sim-widen`,"aria-pressed":r,onClick:()=>i(!r),children:`Full width`}),_(`button`,{type:`button`,class:`ghost`,onClick:c,children:`Open a report`})]}),t===`Report`?A??_(or,{}):G.value?_(un,{run:G.value,onFault:a,onReport:u}):e?.reason?_(cr,{reason:e.reason}):_(sr,{})]})}function or(){return _(`div`,{class:`empty`,children:[_(`h2`,{children:`No report yet`}),_(`p`,{children:[`A report shows a failed run on a time axis. Open one that `,_(`code`,{children:`vivarium sim`}),` has saved in`,` `,_(`code`,{children:`sim-failures`}),`, or drop it here. It stays in this browser.`]})]})}function sr(){return _(`div`,{class:`sheet sim-outcome`,role:`region`,"aria-label":`Outcome`,tabIndex:0,children:[_(`div`,{children:[_(`h2`,{children:`Test your application under faults`}),_(`p`,{class:`muted`,children:`Each seed runs the workload on a simulated cluster with this schema: concurrent clients, crashes, partitions and lost answers. Your records are neither read nor changed.`})]}),_(`dl`,{class:`sim-directives`,children:[_(`dt`,{children:`@setup`}),_(`dd`,{children:`A mutation that runs before the faults.`}),_(`dt`,{children:`@step(flow: "buy")`}),_(`dd`,{children:`A step of a flow. One client runs the steps in order.`}),_(`dt`,{children:`@export(as: "seen")`}),_(`dd`,{children:`Keeps a field's value for the later steps.`}),_(`dt`,{children:`@draw(min: 1, max: 3)`}),_(`dd`,{children:`Chooses a variable's value.`}),_(`dt`,{children:`@invariant(expr: "…")`}),_(`dd`,{children:`A query whose answer is checked after every commit.`})]})]})}function cr({reason:e}){return _(`div`,{class:`sheet sim-outcome`,role:`region`,"aria-label":`Outcome`,tabIndex:0,children:[_(`div`,{children:[_(`h2`,{children:`Simulations cannot be started here`}),_(`p`,{class:`muted`,children:e.split("`").map((e,t)=>t%2?_(`code`,{children:e},t):e)})]}),_(`div`,{children:[_(`p`,{children:`Run the workload on your own machine, and open its report here:`}),_(`pre`,{children:`vivarium sim run schema.graphql workload.graphql`}),_(`button`,{type:`button`,class:`plain`,disabled:!U.value.trim(),onClick:()=>w(`workload.graphql`,[U.value]),children:`Download the workload`})]})]})}var Z=`sim-options`,lr=2**32-1;function ur({seedsMax:e,schemaDraft:t,onRun:n}){let{seeds:r,from:i,allow:a,migrates:I}=W.value,s=e=>{W.value={...W.value,...e}},c=e=>({value:W.value[e],onInput:t=>s({[e]:t.currentTarget.value})});return _(`form`,{id:Z,class:`bar wraps foot sim-options`,"aria-label":`Options of the run`,onSubmit:e=>{e.preventDefault(),n({workload:U.value,migrate:I?t:void 0,seeds:Number(r),from:Number(i),allow:a.split(/[\s,]+/).filter(Boolean)})},children:[_(`label`,{class:`check`,children:[`Seeds `,_(`input`,{type:`number`,required:!0,min:1,max:e,...c(`seeds`)})]}),_(`label`,{class:`check`,children:[`First seed `,_(`input`,{type:`number`,required:!0,min:0,max:lr,...c(`from`)})]}),_(`label`,{class:`check sim-allow`,title:`Findings that you intend, separated by spaces`,children:[`Allow `,_(`input`,{class:`grow`,placeholder:`lost-update:Buy`,spellcheck:!1,...c(`allow`)})]}),t&&_(`label`,{class:`check`,children:[_(`input`,{type:`checkbox`,checked:I,onChange:()=>s({migrates:!I})}),`Migrate to the draft of the Schema page`]}),_(`button`,{type:`submit`,hidden:!0})]})}var Q=e=>({available:!1,reason:e,seedsMax:0});async function dr(){return d.value?ot().catch(e=>Q(f(e))):Q("They need an admin of `vivarium serve --dev` or `vivarium demo`.")}function ei(){let e=ce(),t=E(dr,[d.value]).value,[n,r]=A(`Workload`),[i,a]=A(`Outcome`),[I,s]=A(!1);v(()=>Y,[]),v(()=>{t?.reason&&r(`Results`)},[t?.reason]);let c=e=>{a(e),r(`Results`)},l=t=>{ne(()=>{r(`Workload`),s(!1)}),e.current&&t?tt(e.current,le(e.current,t.line,t.column)):e.current?.focus()};return _(`div`,{class:`page`,children:[_(y,{to:`editor`,focus:l}),_(nt,{id:`simulation`,panes:[{name:`Workload`,class:I&&i===`Report`?`sim-aside`:``,content:_(ti,{editor:e,availability:t,onRun:e=>{c(`Outcome`),sn(e)}})},{name:`Results`,content:_(ar,{availability:t,view:i,isWide:I,onView:c,onWide:s,onFault:l})}],shown:n,onShow:r})]})}function $(){return document.forms.namedItem(Z)?.requestSubmit(),!0}function ti({editor:e,availability:t,onRun:n}){let r=t?.available===!0,a=k(tn,[]),I=E(N).value?.sdl,s=function(e,t){let n=E(async()=>c.value&&ee(await i()),[c.value]).value;v(()=>{e.current&&n&&at(e.current,n)},[n]);let r=t&&te.value.length>0,a=()=>U.peek().trim()===``,I=e=>l(f(e));v(()=>{r&&a()&&L().then(t=>e.current&&a()&&rt(e.current,t),I)},[r]);let s=t=>{let n=U.peek();e.current&&n!==t&&(q(e.current,t),n.trim()&&l(`The workload was replaced.`,{name:`Undo`,act:()=>e.current?q(e.current,n):J(n),applies:()=>U.value===t}))};return()=>r?L().then(s,I):l(`This database has no collections yet.`)}(e,r),u=G.value,T=k(()=>u?.errors.flatMap(e=>B(u,e,U.peek())??[]),[u?.errors]);M($,Y);let A=u&&!u.end;return _(oe,{children:[_(`div`,{class:`bar`,children:[_(`h1`,{class:`title sim-title grow`,children:`Simulation`}),_(`button`,{type:`button`,class:`ghost`,title:`Replace the text with operations for this schema`,disabled:!r||A,onClick:s,children:`Generate`}),_(`button`,{type:`button`,class:A?`run stop`:`run`,disabled:!r,onClick:A?Y:$,children:[A?`Stop`:`Run`,` `,_(`kbd`,{class:`optional`,children:ae(S[A?`cancel`:`run`].key)})]})]}),_(`div`,{class:`grow`,children:_(et,{label:`Workload`,doc:U.peek(),language:a,keys:[{key:S.run.key,run:$}],onChange:J,faults:T,view:e})}),r&&_(ur,{seedsMax:t.seedsMax,schemaDraft:I,onRun:n})]})}export{ei as default};