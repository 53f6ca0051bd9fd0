import{An as e,Bt as t,E as n,In as r,Kn as i,Kt as a,Lt as o,N as s,On as c,Ot as l,P as u,Pn as d,Qn as f,St as p,Xn as m,Z as ee,Zn as h,_t as g,ar as te,at as ne,c as re,dr as _,gn as v,gt as ie,l as ae,n as y,or as oe,qn as b,r as x,s as se,st as ce,yn as le,yt as S}from"./app.js";import{$ as ue,C,J as w,Q as de,T as fe,X as T,Y as pe,Z as me,at as he,pn as ge,q as _e,w as E,yn as D}from"./Query.js";import{f as O,m as k,p as A,tt as j}from"./codemirror.js";import{t as M}from"./useRunKeys.js";import{loadDraft as N}from"./declared.js";import{t as P}from"./Card.js";var F=`/admin/simulation`,I={method:`POST`,headers:{"content-type":`application/json`}},ve=async()=>c((await e(F)).json());async function L(){let t=await e(`${F}/init`,{...I,body:`{}`});return(await c(t.json())).workload}async function*ye(t,n){let{body:r}=await e(F,{...I,signal:n,body:JSON.stringify(t)});r&&(yield*be(r))}async function*be(e){let[t,n]=[e.getReader(),new TextDecoder],r=``;for(let e=await c(t.read());!e.done;e=await c(t.read())){let t=(r+n.decode(e.value,{stream:!0})).split(`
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
) on QUERY | MUTATION | SUBSCRIPTION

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

"A condition that is true after every commit."
directive @invariant(
  "An expression over the answer. Null counts as false."
  expr: String!
  "The role of the caller, and after it any claims. The invariant must hold for each of its users."
  as: String! = "admin"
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
) repeatable on OBJECT | SCHEMA

"A value of \`tx.env\`."
directive @env(
  "Its name."
  name: String!
  "Its value."
  value: String!
) repeatable on SCHEMA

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

"A header of an answer."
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

"A value of the variable's type."
scalar DrawValue
`,R=A.VariableDefinition;Array.isArray(R)&&R.push(k(`Directive`));var Se=/^Variable "\$\w+" is never used/,Ce=e=>ge(D(`${e}\n${xe}`)),we=(e,t,n)=>{let{state:r}=O(t,n,1);return r.kind!==`Directive`||r.prevState?.kind!==`VariableDefinition`?fe(e,t,n):[{label:`draw`,info:e.getDirective(`draw`)?.description??void 0}]},Te=()=>[C({suggest:we,ignored:Se}),j.lineWrapping],Ee=e=>({request:e,errors:[],seeds:new Map});function De(e,t){switch(t.event){case`error`:return{...e,errors:[...e.errors,t]};case`start`:return{...e,start:t};case`seed`:return{...e,seeds:new Map(e.seeds).set(t.seed,t)};case`minimising`:return{...e,minimising:t};case`failure`:return{...e,failure:t};case`coverage`:return{...e,coverage:t};case`end`:return{...e,end:{exit:t.exit}};case`aborted`:return{...e,end:{problem:t.message}};default:return e}}var z=e=>[...e.seeds.values()].filter(e=>e.verdict===`pass`).length;function Oe(e){let{end:t,failure:n,start:r,minimising:i}=e;if(n?.of_vivarium)return{tone:`bad`,title:`Seed ${n.seed} found a fault of Vivarium`,detail:`Your application is not the cause. Please download the plan and report it.`};if(n)return{tone:`bad`,title:`Seed ${n.seed} failed`};if(!t&&i){let e=`Down to ${x(i.flows,`flow`)} and ${x(i.faults,`fault`)}.`;return{tone:`warn`,title:`Minimising the failure of seed ${i.seed}`,detail:e}}if(!t)return{title:r?`Running`:`Checking the workload`};if(t===`stopped`)return{tone:`warn`,title:`Stopped`};if(`problem`in t)return{tone:`bad`,title:`The run did not finish`,detail:t.problem};if(e.errors.length>0)return{tone:`bad`,title:`The workload cannot run`};if(e.coverage?.gaps.length)return{tone:`bad`,title:`The seeds did not exercise the whole workload`};if(t.exit!==0)return{tone:`bad`,title:`The simulator ended with exit code ${t.exit}`};let a=r?.invariants??[],o=a.length?`${a.join(`, `)} held after every commit.`:`There is no @invariant, so only the built-in checkers ran.`;return{tone:`ok`,title:`${x(z(e),`seed`)} passed`,detail:o}}function ke(e,{seeds:t}){let n=[...e.seeds.values()].reduce((e,t)=>e+t.virtual_ms,0)/1e3;return`${y(z(e))} of ${x(t,`seed`)} passed, ${y(Math.round(n))} s simulated`}function B(e,{file:t,line:n,column:r,message:i},a){if(t===`workload.graphql`&&n&&a===e.request.workload)return{line:n,column:[...a.split(`
`)[n-1]??``].slice(0,(r??1)-1).join(``).length+1,message:i}}var V=oe(`simulation.draft`),H=16e6,Ae=`Vivarium simulation</title>`,U=i(ne(V)??``),W=i({seeds:`100`,from:`1`,allow:``,migrates:!1}),G=i(void 0),K=i(void 0),q;function J(e){U.value=e,ce(V,e)}async function je(e){if(q)return;q=new AbortController;let t=Ee(e);G.value=t,K.value=void 0;let n={problem:`The connection ended before the run did.`};try{for await(let n of ye(e,q.signal))if(t=De(t,n),G.value=t,n.event===`failure`&&n.page&&(K.value={name:`${n.seed}.html`,html:n.page}),t.end)break}catch(e){n=d(e)?`stopped`:{problem:r(e)},Y()}q=void 0,G.value={end:n,...t}}var Y=()=>q?.abort();async function Me(e){if(e.size>H)throw Error(`${e.name} is larger than ${se(H)}.`);let t=await e.text();if(!t.includes(Ae))throw Error(`${e.name} is not the report of a simulation. Open an .html file of sim-failures.`);K.value={name:e.name,html:t}}var Ne={pass:`passed`,fail:`failed`,invalid:`invalid`,unknown:`no verdict`};function Pe({run:e,onFault:t,onReport:n}){let{tone:r,title:i,detail:a}=Oe(e),{start:o,failure:s,coverage:c}=e;return p(`div`,{class:`sheet sim-outcome`,role:`region`,"aria-label":`Outcome`,tabIndex:0,children:[p(`div`,{role:`status`,children:[p(`h2`,{class:r,children:i}),a&&p(`p`,{class:`muted`,children:a}),o?.generated&&p(`p`,{class:`muted`,children:`The workload has no steps, so generated operations run.`})]}),e.errors.length>0&&p(Fe,{run:e,onFault:t}),s&&p(Le,{failure:s,onReport:()=>n(s)}),o&&p(Ie,{run:e,start:o}),c&&p(Re,{coverage:c})]})}function Fe({run:e,onFault:t}){return p(`ul`,{class:`errors all card`,"aria-label":`Errors`,children:e.errors.map((n,r)=>{let i=B(e,n,U.value),a=[n.file,n.line,n.column].filter(Boolean).join(`:`);return p(`li`,{children:[i?p(`button`,{type:`button`,class:`link mono`,onClick:()=>t(i),children:a}):a&&p(`span`,{class:`mono muted`,children:a}),p(`span`,{children:n.message})]},r)})})}function Ie({run:e,start:t}){let n=ke(e,t),r=(e,t)=>`Seed ${e}: ${t?Ne[t.verdict]:`not run`}${t?.checker?` (${t.checker})`:``}`;return p(P,{title:`Seeds`,aside:p(`span`,{class:`muted`,children:n}),children:p(`div`,{class:`sim-seeds`,role:`img`,"aria-label":n,children:Array.from({length:t.seeds},(n,i)=>{let a=e.seeds.get(t.from+i);return p(`span`,{"data-verdict":a?.verdict,title:r(t.from+i,a)},i)})})})}function Le({failure:e,onReport:t}){let{seed:n,story:r,plan:i,page:a}=e,[o,...s]=r.trimEnd().split(`
`);return p(P,{title:`Story`,children:[p(`p`,{class:`sim-headline`,children:o?.replace(/^FAIL /,``)}),s.length>0&&p(`pre`,{class:`sim-story`,children:s.map((e,t)=>p(`span`,{children:`${e.replace(/^ {2}/,``)}\n`},t))}),p(`p`,{class:`related`,children:[a&&p(`button`,{type:`button`,class:`run`,onClick:t,children:`Show the report`}),p(`button`,{type:`button`,class:`plain`,onClick:()=>g(`${n}.toml`,[i],`application/toml`),children:`Download the plan`}),a&&p(`button`,{type:`button`,class:`plain`,onClick:()=>g(`${n}.html`,[a],`text/html`),children:`Download the report`})]}),p(`p`,{class:`muted`,children:[p(`code`,{children:[`vivarium sim replay `,n,`.toml`]}),` repeats it exactly.`]})]})}function Re({coverage:e}){return p(P,{title:`Coverage`,children:[e.gaps.length>0&&p(`ul`,{class:`errors all`,"aria-label":`Gaps`,children:e.gaps.map(e=>p(`li`,{children:e},e))}),p(`div`,{class:`gridbox`,role:`region`,"aria-label":`Steps`,tabIndex:0,children:p(`table`,{class:`grid`,children:[p(`thead`,{children:p(`tr`,{children:[p(`th`,{children:`Step`}),p(`th`,{class:`number`,children:`Succeeded`}),p(`th`,{class:`number`,children:`Refused`}),p(`th`,{children:`Commonest refusal`})]})}),p(`tbody`,{children:e.steps.map(({name:e,succeeded:t,refused:n,refusal:r})=>p(`tr`,{children:[p(`td`,{class:`mono`,children:e}),p(`td`,{class:`number`,children:y(t)}),p(`td`,{class:`number`,children:y(n)}),p(`td`,{class:`wrap muted sim-refusal`,children:r})]},e))})]})})]})}var ze=`${te}/playground/report.html`;function Be({report:e}){let t=m(!1),n=n=>{t.current||(t.current=!0,n.contentWindow?.postMessage(e.html,`*`))};return p(`iframe`,{class:`sim-frame`,title:`Report ${e.name}`,sandbox:`allow-scripts`,src:ze,onLoad:e=>n(e.currentTarget)})}var Ve=u(`Outcome`,`Report`);function He({availability:e,view:t,onView:n,isWide:i,onWide:a,onFault:o}){let c=e=>e&&Me(e).then(()=>n(`Report`),e=>S(r(e))),l=()=>{let e=Object.assign(document.createElement(`input`),{type:`file`,accept:`.html`});e.addEventListener(`change`,()=>c(e.files?.[0])),e.click()},u=({seed:e,page:t})=>{t&&K.value?.html!==t&&(K.value={name:`${e}.html`,html:t}),n(`Report`)},d=_e(([e])=>c(e));ie(`simulation`,[{name:`Open a saved report`,keywords:`simulation html failure`,act:l}],[]);let m=f(()=>K.value&&p(Be,{report:K.value},ee()),[K.value]);return p(`div`,{class:`column grow sim-results`,"data-over":d||void 0,children:[p(`div`,{class:`bar`,children:[p(s,{label:`Results`,tabs:Ve,value:t,onChange:n}),p(`span`,{class:`grow`}),t===`Report`&&m&&p(`button`,{type:`button`,class:`ghost sim-widen`,"aria-pressed":i,onClick:()=>a(!i),children:`Full width`}),p(`button`,{type:`button`,class:`ghost`,onClick:l,children:`Open a report`})]}),t===`Report`?m??p(Ue,{}):G.value?p(Pe,{run:G.value,onFault:o,onReport:u}):e?.reason?p(Ge,{reason:e.reason}):p(We,{})]})}function Ue(){return p(`div`,{class:`empty`,children:[p(`h2`,{children:`No report yet`}),p(`p`,{children:[`A report shows a failed run on a time axis. Open one that `,p(`code`,{children:`vivarium sim`}),` has saved in`,` `,p(`code`,{children:`sim-failures`}),`, or drop it here. It stays in this browser.`]})]})}function We(){return p(`div`,{class:`sheet sim-outcome`,role:`region`,"aria-label":`Outcome`,tabIndex:0,children:[p(`div`,{children:[p(`h2`,{children:`Test your application under faults`}),p(`p`,{class:`muted`,children:`Each seed runs the workload on a simulated cluster with this schema: concurrent clients, crashes, partitions and lost answers. Your records are neither read nor changed.`})]}),p(`dl`,{class:`sim-directives`,children:[p(`dt`,{children:`@setup`}),p(`dd`,{children:`A mutation that runs before the faults.`}),p(`dt`,{children:`@step(flow: "buy")`}),p(`dd`,{children:`A step of a flow. One client runs the steps in order.`}),p(`dt`,{children:`@export(as: "seen")`}),p(`dd`,{children:`Keeps a field's value for the later steps.`}),p(`dt`,{children:`@draw(min: 1, max: 3)`}),p(`dd`,{children:`Chooses a variable's value.`}),p(`dt`,{children:`@invariant(expr: "…")`}),p(`dd`,{children:`A query whose answer is checked after every commit.`})]})]})}function Ge({reason:e}){return p(`div`,{class:`sheet sim-outcome`,role:`region`,"aria-label":`Outcome`,tabIndex:0,children:[p(`div`,{children:[p(`h2`,{children:`Simulations cannot be started here`}),p(`p`,{class:`muted`,children:e.split("`").map((e,t)=>t%2?p(`code`,{children:e},t):e)})]}),p(`div`,{children:[p(`p`,{children:`Run the workload on your own machine, and open its report here:`}),p(`pre`,{children:`vivarium sim run schema.graphql workload.graphql`}),p(`button`,{type:`button`,class:`plain`,disabled:!U.value.trim(),onClick:()=>g(`workload.graphql`,[U.value]),children:`Download the workload`})]})]})}var X=`sim-options`,Ke=2**32-1;function Z({seedsMax:e,schemaDraft:t,onRun:n}){let{seeds:r,from:i,allow:a,migrates:o}=W.value,s=e=>{W.value={...W.value,...e}},c=e=>({value:W.value[e],onInput:t=>s({[e]:t.currentTarget.value})});return p(`form`,{id:X,class:`bar wraps foot sim-options`,"aria-label":`Options of the run`,onSubmit:e=>{e.preventDefault(),n({workload:U.value,migrate:o?t:void 0,seeds:Number(r),from:Number(i),allow:a.split(/[\s,]+/).filter(Boolean)})},children:[p(`label`,{class:`check`,children:[`Seeds `,p(`input`,{type:`number`,required:!0,min:1,max:e,...c(`seeds`)})]}),p(`label`,{class:`check`,children:[`First seed `,p(`input`,{type:`number`,required:!0,min:0,max:Ke,...c(`from`)})]}),p(`label`,{class:`check sim-allow`,title:`Findings that you intend, separated by spaces`,children:[`Allow `,p(`input`,{class:`grow`,placeholder:`lost-update:Buy`,spellcheck:!1,...c(`allow`)})]}),t&&p(`label`,{class:`check`,children:[p(`input`,{type:`checkbox`,checked:o,onChange:()=>s({migrates:!o})}),`Migrate to the draft of the Schema page`]}),p(`button`,{type:`submit`,hidden:!0})]})}var Q=e=>({available:!1,reason:e,seedsMax:0});async function qe(){return t.value?ve().catch(e=>Q(r(e))):Q("They need an admin of `vivarium serve --dev` or `vivarium demo`.")}function Je(){let e=pe(),r=n(qe,[t.value]).value,[i,a]=h(`Workload`),[o,s]=h(`Outcome`),[c,l]=h(!1);b(()=>Y,[]),b(()=>{r?.reason&&a(`Results`)},[r?.reason]);let u=e=>{s(e),a(`Results`)},d=t=>{ae(()=>{a(`Workload`),l(!1)}),e.current&&t?ue(e.current,me(e.current,t.line,t.column)):e.current?.focus()};return p(`div`,{class:`page`,children:[p(re,{to:`editor`,focus:d}),p(he,{id:`simulation`,panes:[{name:`Workload`,class:c&&o===`Report`?`sim-aside`:``,content:p(Ye,{editor:e,availability:r,onRun:e=>{u(`Outcome`),je(e)}})},{name:`Results`,content:p(He,{availability:r,view:o,isWide:c,onView:u,onWide:l,onFault:d})}],shown:i,onShow:a})]})}function $(){return document.forms.namedItem(X)?.requestSubmit(),!0}function Ye({editor:e,availability:t,onRun:r}){let i=t?.available===!0,a=f(Te,[]),o=n(N).value?.sdl,s=Xe(e,i),c=G.value,l=f(()=>c?.errors.flatMap(e=>B(c,e,U.peek())??[]),[c?.errors]);M($,Y);let u=c&&!c.end;return p(_,{children:[p(`div`,{class:`bar`,children:[p(`h1`,{class:`title sim-title grow`,children:`Simulation`}),p(`button`,{type:`button`,class:`ghost`,title:`Replace the text with operations for this schema`,disabled:!i||u,onClick:s,children:`Generate`}),p(`button`,{type:`button`,class:u?`run stop`:`run`,disabled:!i,onClick:u?Y:$,children:[u?`Stop`:`Run`,` `,p(`kbd`,{class:`optional`,children:le(v[u?`cancel`:`run`].key)})]})]}),p(`div`,{class:`grow`,children:p(w,{label:`Workload`,doc:U.peek(),language:a,keys:[{key:v.run.key,run:$}],onChange:J,faults:l,view:e})}),i&&p(Z,{seedsMax:t.seedsMax,schemaDraft:o,onRun:r})]})}function Xe(e,t){let i=n(async()=>o.value&&Ce(await a()),[o.value]).value;b(()=>{e.current&&i&&E(e.current,i)},[i]);let s=t&&l.value.length>0,c=()=>U.peek().trim()===``,u=e=>S(r(e));b(()=>{s&&c()&&L().then(t=>e.current&&c()&&de(e.current,t),u)},[s]);let d=t=>{let n=U.peek();e.current&&n!==t&&(T(e.current,t),n.trim()&&S(`The workload was replaced.`,{name:`Undo`,act:()=>e.current?T(e.current,n):J(n)}))};return()=>s?L().then(d,u):S(`This database has no collections yet.`)}export{Je as default};