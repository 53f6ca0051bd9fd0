import{Dr as e,Er as t,Et as s,Gt as C,Ht as i,I as a,Kn as o,L as n,Mr as c,Mt as l,Nt as u,On as d,Ot as f,Pt as M,T,Tn as h,Tt as g,V,Wn as v,Zn as ee,Zt as y,_r as O,at,b,er as S,fr as r,mr as ne,mt as w,n as m,pr as E,t as re,vr as D,x}from"./app.js";import{C as ie,G as ae,J as oe,T as se,U as ce,Vt as le,W as ue,X as de,Y as et,nt,q,qt as tt,w as rt}from"./Query.js";import{h as it,m as te,p as ot,pt as A}from"./codemirror.js";import{t as j}from"./useRunKeys.js";import{p}from"./declared.js";import{t as N}from"./Card.js";import{t as P}from"./drafts.js";var F=`/admin/simulation`,I={method:`POST`,headers:{"content-type":`application/json`}},st=async()=>v((await o(F)).json());async function L(){let e=await o(`${F}/init`,{...I,body:`{}`});return(await v(e.json())).workload}async function*ct(e,t){let{body:n}=await o(F,{...I,signal:t,body:JSON.stringify(e)});n&&(yield*lt(n))}async function*lt(e){let[t,n]=[e.getReader(),new TextDecoder],r=``;for(let e=await v(t.read());!e.done;e=await v(t.read())){let t=(r+n.decode(e.value,{stream:!0})).split(`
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
`,R=te.VariableDefinition;Array.isArray(R)&&R.push(it(`Directive`));var dt=/^Variable "\$\w+" is never used/,en=e=>le(tt(`${e}
${ut}`)),tn=(e,t,n)=>{let{state:r}=ot(t,n,1);return r.kind!==`Directive`||r.prevState?.kind!==`VariableDefinition`?se(e,t,n):[{label:`draw`,info:e.getDirective(`draw`)?.description??void 0}]},nn=()=>[ie({suggest:tn,ignored:dt}),A.lineWrapping],rn=e=>({request:e,errors:[],seeds:new Map});function an(e,t){switch(t.event){case`error`:return{...e,errors:[...e.errors,t]};case`start`:return{...e,start:t};case`seed`:return{...e,seeds:new Map(e.seeds).set(t.seed,t)};case`minimising`:return{...e,minimising:t};case`failure`:return{...e,failure:t};case`coverage`:return{...e,coverage:t};case`end`:return{...e,end:{exit:t.exit}};case`aborted`:return{...e,end:{problem:t.message}};default:return e}}var z=e=>[...e.seeds.values()].filter(e=>e.verdict===`pass`).length;function on({start:e,request:{allow:t}}){let n=e?.invariants??[],r=n.filter(e=>!t.some(t=>t.endsWith(`:${e}`)));return[n.length===0&&`There is no @invariant, so only the built-in checkers ran.`,r.length>0&&`${r.join(`, `)} held after every commit.`,t.length>0&&`These findings were allowed, and may have occurred: ${t.join(`, `)}.`].filter(Boolean).join(` `)}function sn(e,{seeds:t}){let n=[...e.seeds.values()].reduce((e,t)=>e+t.virtual_ms,0)/1e3;return`${b(z(e))} of ${x(t,`seed`)} passed, ${b(Math.round(n))} s simulated`}function B(e,{file:t,line:n,column:r,message:i},a){if(t===`workload.graphql`&&n&&a===e.request.workload)return{line:n,column:[...a.split(`
`)[n-1]??``].slice(0,(r??1)-1).join(``).length+1,message:i}}var _=new P(`simulation`),H=16e6,cn=`Vivarium simulation</title>`,U=r(_.read()??w(e(`simulation.draft`))??``),W=r({seeds:`100`,from:`1`,allow:``,migrates:!1}),G=r(void 0),K=r(void 0),k;function J(e){U.value=e,_.write(e)}async function ln(e){if(k)return;k=new AbortController;let t={...rn(e),schemaVersion:M.value?.schema.version};G.value=t,K.value=void 0;let n={problem:`The connection ended before the run did.`};try{for await(let n of ct(e,k.signal))if(t=an(t,n),G.value=t,n.event===`failure`&&n.page&&(K.value={name:`${n.seed}.html`,html:n.page}),t.end)break}catch(e){n=ee(e)?`stopped`:{problem:S(e)},Y()}k=void 0,G.value={end:n,...t}}var Y=()=>k?.abort();async function un(e){if(e.size>H)throw Error(`${e.name} is larger than ${T(H)}.`);let t=await e.text();if(!t.includes(cn))throw Error(`${e.name} is not the report of a simulation. Open an .html file of sim-failures.`);K.value={name:e.name,html:t}}var dn={pass:`passed`,fail:`failed`,invalid:`invalid`,unknown:`no verdict`};function er({run:e,onFault:t,onReport:n}){let{tone:r,title:i,detail:a}=function(e){let{end:t,failure:n,start:r,minimising:i}=e;if(n?.of_vivarium)return{tone:`bad`,title:`Seed ${n.seed} found a fault of Vivarium`,detail:`Your application is not the cause. Please download the plan and report it.`};if(n)return{tone:`bad`,title:`Seed ${n.seed} failed`};if(!t&&i){let e=`Down to ${x(i.flows,`flow`)} and ${x(i.faults,`fault`)}.`;return{tone:`warn`,title:`Minimising the failure of seed ${i.seed}`,detail:e}}return t?t===`stopped`?{tone:`warn`,title:`Stopped`}:`problem`in t?{tone:`bad`,title:`The run did not finish`,detail:t.problem}:e.errors.length>0?{tone:`bad`,title:`The workload cannot run`}:e.coverage?.gaps.length?{tone:`bad`,title:`The seeds did not exercise the whole workload`}:t.exit===0?{tone:`ok`,title:`${x(z(e),`seed`)} passed`,detail:on(e)}:{tone:`bad`,title:`The simulator ended with exit code ${t.exit}`}:{title:r?`Running`:`Checking the workload`}}(e),{start:o,failure:s,coverage:c}=e,u=tr(e);return l(`div`,{class:`sheet sim-outcome`,role:`region`,"aria-label":`Outcome`,tabIndex:0,children:[l(`div`,{role:`status`,children:[l(`h2`,{class:r,children:i}),a&&l(`p`,{class:`muted`,children:a}),u&&l(`p`,{class:`warn`,children:`The workload, the schema or its draft has changed since this run began.`}),o?.generated&&l(`p`,{class:`muted`,children:`The workload has no steps, so generated operations run.`})]}),e.errors.length>0&&l(nr,{run:e,onFault:t}),s&&l(ir,{failure:s,onReport:()=>n(s)}),o&&l(rr,{run:e,start:o}),c&&l(ar,{coverage:c})]})}function tr({request:{workload:e,migrate:t},schemaVersion:n}){let{value:r}=V(async()=>t&&t!==(await p())?.sdl,[t]);return r===!0||e!==U.value||n!==M.value?.schema.version}function nr({run:e,onFault:t}){return l(`ul`,{class:`errors all card`,"aria-label":`Errors`,children:e.errors.map((n,r)=>{let i=B(e,n,U.value),a=[n.file,n.line,n.column].filter(Boolean).join(`:`);return l(`li`,{children:[i?l(`button`,{type:`button`,class:`link mono`,onClick:()=>t(i),children:a}):a&&l(`span`,{class:`mono muted`,children:a}),l(`span`,{children:n.message})]},r)})})}function rr({run:e,start:t}){let n=sn(e,t);return l(N,{title:`Seeds`,aside:l(`span`,{class:`muted`,children:n}),children:l(`div`,{class:`sim-seeds`,role:`img`,"aria-label":n,children:Array.from({length:t.seeds},(n,r)=>{let i=e.seeds.get(t.from+r);return l(`span`,{"data-verdict":i?.verdict,title:((e,t)=>`Seed ${e}: ${t?dn[t.verdict]:`not run`}${t?.checker?` (${t.checker})`:``}`)(t.from+r,i)},r)})})})}function ir({failure:e,onReport:t}){let{seed:n,story:r,plan:i,page:a}=e,[o,...c]=r.trimEnd().split(`
`);return l(N,{title:`Trace`,children:[l(`p`,{class:`sim-headline`,children:o}),c.length>0&&l(`pre`,{class:`sim-story`,children:c.map((e,t)=>l(`span`,{children:`${e.replace(/^ {2}/,``)}
`},t))}),l(`p`,{class:`related`,children:[a&&l(`button`,{type:`button`,class:`run`,onClick:t,children:`Show the report`}),l(`button`,{type:`button`,class:`plain`,onClick:()=>s(`${n}.toml`,[i],`application/toml`),children:`Download the plan`}),a&&l(`button`,{type:`button`,class:`plain`,onClick:()=>s(`${n}.html`,[a],`text/html`),children:`Download the report`})]}),l(`p`,{class:`muted`,children:[l(`code`,{children:[`vivarium sim replay `,n,`.toml`]}),` repeats it exactly.`]})]})}function ar({coverage:e}){return l(N,{title:`Coverage`,children:[e.gaps.length>0&&l(`ul`,{class:`errors all`,"aria-label":`Gaps`,children:e.gaps.map(e=>l(`li`,{children:e},e))}),l(`div`,{class:`gridbox`,role:`region`,"aria-label":`Steps`,tabIndex:0,children:l(`table`,{class:`grid`,children:[l(`thead`,{children:l(`tr`,{children:[l(`th`,{children:`Step`}),l(`th`,{class:`number`,children:`Succeeded`}),l(`th`,{class:`number`,children:`Rejected`}),l(`th`,{children:`Most common error`})]})}),l(`tbody`,{children:e.steps.map(({name:e,succeeded:t,refused:n,refusal:r})=>l(`tr`,{children:[l(`td`,{class:`mono`,children:e}),l(`td`,{class:`number`,children:b(t)}),l(`td`,{class:`number`,children:b(n)}),l(`td`,{class:`wrap muted sim-refusal`,children:r})]},e))})]})})]})}var or=`${t}/playground/report.html`;function sr({report:e}){let t=ne(!1),n=n=>{t.current||(t.current=!0,n.contentWindow?.postMessage(e.html,`*`))};return l(`iframe`,{class:`sim-frame`,title:`Report ${e.name}`,sandbox:`allow-scripts`,src:or,onLoad:e=>n(e.currentTarget)})}var cr=n(`Outcome`,`Report`);function lr({availability:e,view:t,onView:n,isWide:r,onWide:i,onFault:o}){let s=e=>e&&un(e).then(()=>n(`Report`),e=>f(S(e))),c=()=>{let e=Object.assign(document.createElement(`input`),{type:`file`,accept:`.html`});e.addEventListener(`change`,()=>s(e.files?.[0])),e.click()},u=({seed:e,page:t})=>{t&&K.value?.html!==t&&(K.value={name:`${e}.html`,html:t}),n(`Report`)},d=ce(([e])=>s(e));g(`simulation`,[{name:`Open a saved report`,keywords:`simulation html failure`,act:c}],[]);let M=E(()=>K.value&&l(sr,{report:K.value},at()),[K.value]);return l(`div`,{class:`column grow sim-results`,"data-over":d||void 0,children:[l(`div`,{class:`bar`,children:[l(a,{label:`Results`,tabs:cr,value:t,onChange:n}),l(`span`,{class:`grow`}),t===`Report`&&M&&l(`button`,{type:`button`,class:`ghost sim-widen`,"aria-pressed":r,onClick:()=>i(!r),children:`Full width`}),l(`button`,{type:`button`,class:`ghost`,onClick:c,children:`Open a report`})]}),t===`Report`?M??l(X,{}):G.value?l(er,{run:G.value,onFault:o,onReport:u}):e?.reason?l(dr,{reason:e.reason}):l(ur,{})]})}function X(){return l(`div`,{class:`empty`,children:[l(`h2`,{children:`No report yet`}),l(`p`,{children:[`A report shows a failed run on a time axis. Open one that `,l(`code`,{children:`vivarium sim`}),` has saved in`,` `,l(`code`,{children:`sim-failures`}),`, or drop it here. It stays in this browser.`]})]})}function ur(){return l(`div`,{class:`sheet sim-outcome`,role:`region`,"aria-label":`Outcome`,tabIndex:0,children:[l(`div`,{children:[l(`h2`,{children:`Test your application under faults`}),l(`p`,{class:`muted`,children:`Each seed runs the workload on a simulated cluster with this schema: concurrent clients, crashes, partitions and lost responses. Your records are neither read nor changed.`})]}),l(`dl`,{class:`sim-directives`,children:[l(`dt`,{children:`@setup`}),l(`dd`,{children:`A mutation that runs before the faults.`}),l(`dt`,{children:`@step(flow: "buy")`}),l(`dd`,{children:`A step of a flow. One client runs the steps in order.`}),l(`dt`,{children:`@export(as: "seen")`}),l(`dd`,{children:`Keeps a field's value for the later steps.`}),l(`dt`,{children:`@draw(min: 1, max: 3)`}),l(`dd`,{children:`Chooses a variable's value.`}),l(`dt`,{children:`@invariant(expr: "…")`}),l(`dd`,{children:`A query whose result is checked after every commit.`})]})]})}function dr({reason:e}){return l(`div`,{class:`sheet sim-outcome`,role:`region`,"aria-label":`Outcome`,tabIndex:0,children:[l(`div`,{children:[l(`h2`,{children:`Simulations cannot be started here`}),l(`p`,{class:`muted`,children:e.split("`").map((e,t)=>t%2?l(`code`,{children:e},t):e)})]}),l(`div`,{children:[l(`p`,{children:`Run the workload on your own machine, and open its report here:`}),l(`pre`,{children:`vivarium sim run schema.graphql workload.graphql`}),l(`button`,{type:`button`,class:`plain`,disabled:!U.value.trim(),onClick:()=>s(`workload.graphql`,[U.value]),children:`Download the workload`})]})]})}var Z=`sim-options`,ei=2**32-1;function ti({seedsMax:e,schemaDraft:t,onRun:n}){let{seeds:r,from:i,allow:a,migrates:o}=W.value,s=e=>{W.value={...W.value,...e}},c=e=>({value:W.value[e],onInput:t=>s({[e]:t.currentTarget.value})});return l(`form`,{id:Z,class:`bar wraps foot sim-options`,"aria-label":`Options of the run`,onSubmit:e=>{e.preventDefault(),n({workload:U.value,migrate:o?t:void 0,seeds:Number(r),from:Number(i),allow:a.split(/[\s,]+/).filter(Boolean)})},children:[l(`label`,{class:`check`,children:[`Seeds `,l(`input`,{type:`number`,required:!0,min:1,max:e,...c(`seeds`)})]}),l(`label`,{class:`check`,children:[`First seed `,l(`input`,{type:`number`,required:!0,min:0,max:ei,...c(`from`)})]}),l(`label`,{class:`check sim-allow`,title:`Findings that you intend, separated by spaces`,children:[`Allow `,l(`input`,{class:`grow`,placeholder:`lost-update:Buy`,spellcheck:!1,...c(`allow`)})]}),t&&l(`label`,{class:`check`,children:[l(`input`,{type:`checkbox`,checked:o,onChange:()=>s({migrates:!o})}),`Migrate to the draft of the Schema page`]}),l(`button`,{type:`submit`,hidden:!0})]})}var Q=e=>({available:!1,reason:e,seedsMax:0});async function ni(){return C.value?st().catch(e=>Q(S(e))):Q("They need an admin of `vivarium serve --dev` or `vivarium demo`.")}function ri(){let e=ae(),t=V(ni,[C.value]).value,[n,r]=O(`Workload`),[i,a]=O(`Outcome`),[o,s]=O(!1);D(()=>Y,[]),D(()=>{t?.reason&&r(`Results`)},[t?.reason]);let c=e=>{a(e),r(`Results`)},u=t=>{m(()=>{r(`Workload`),s(!1)}),e.current&&t?de(e.current,oe(e.current,t.line,t.column)):e.current?.focus()};return l(`div`,{class:`page`,children:[l(re,{to:`editor`,focus:u}),l(nt,{id:`simulation`,panes:[{name:`Workload`,class:o&&i===`Report`?`sim-aside`:``,content:l(ii,{editor:e,availability:t,onRun:e=>{c(`Outcome`),ln(e)}})},{name:`Results`,content:l(lr,{availability:t,view:i,isWide:o,onView:c,onWide:s,onFault:u})}],shown:n,onShow:r})]})}function $(){return document.forms.namedItem(Z)?.requestSubmit(),!0}function ii({editor:e,availability:t,onRun:n}){let r=t?.available===!0,a=E(nn,[]),o=V(p).value?.sdl,s=function(e,t){let n=V(async()=>i.value&&en(await y()),[i.value]).value;D(()=>{e.current&&n&&rt(e.current,n)},[n]);let r=t&&u.value.length>0,a=()=>U.peek().trim()===``,o=e=>f(S(e));D(()=>{r&&a()&&L().then(t=>e.current&&a()&&et(e.current,t),o)},[r]);let s=t=>{let n=U.peek();e.current&&n!==t&&(q(e.current,t),n.trim()&&f(`The workload was replaced.`,{name:`Undo`,act:()=>e.current?q(e.current,n):J(n),applies:()=>U.value===t}))};return()=>r?L().then(s,o):f(`This database has no collections yet.`)}(e,r),M=G.value,T=E(()=>M?.errors.flatMap(e=>B(M,e,U.peek())??[]),[M?.errors]);j($,Y);let g=M&&!M.end;return l(c,{children:[l(`div`,{class:`bar`,children:[l(`h1`,{class:`title sim-title grow`,children:`Simulation`}),l(`button`,{type:`button`,class:`ghost`,title:`Replace the text with operations for this schema`,disabled:!r||g,onClick:s,children:`Generate`}),l(`button`,{type:`button`,class:g?`run stop`:`run`,disabled:!r,onClick:g?Y:$,children:[g?`Stop`:`Run`,` `,l(`kbd`,{class:`optional`,children:d(h[g?`cancel`:`run`].key)})]})]}),l(`div`,{class:`grow`,children:l(ue,{label:`Workload`,doc:U.peek(),language:a,keys:[{key:h.run.key,run:$}],onChange:J,faults:T,view:e})}),r&&l(ti,{seedsMax:t.seedsMax,schemaDraft:o,onRun:n})]})}export{ri as default};