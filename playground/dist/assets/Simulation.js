import{$ as e,An as t,Bt as n,E as r,In as i,Kn as a,Kt as o,L as s,Lt as c,N as l,On as u,Ot as d,P as f,Pn as p,Qn as m,St as h,Xn as g,Zn as _,ar as ee,c as te,dr as ne,gn as v,l as y,lt as re,n as b,or as ie,qn as x,r as S,s as ae,st as oe,vt as se,yn as ce,yt as C}from"./app.js";import{$ as le,C as w,J as T,Q as ue,T as de,X as E,Y as fe,Z as pe,at as me,pn as he,q as ge,w as _e,yn as D}from"./Query.js";import{f as O,m as k,p as A,tt as j}from"./codemirror.js";import{t as M}from"./useRunKeys.js";import{loadDraft as N}from"./declared.js";import{t as P}from"./Card.js";var F=`/admin/simulation`,I={method:`POST`,headers:{"content-type":`application/json`}},ve=async()=>u((await t(F)).json());async function L(){let e=await t(`${F}/init`,{...I,body:`{}`});return(await u(e.json())).workload}async function*ye(e,n){let{body:r}=await t(F,{...I,signal:n,body:JSON.stringify(e)});r&&(yield*be(r))}async function*be(e){let[t,n]=[e.getReader(),new TextDecoder],r=``;for(let e=await u(t.read());!e.done;e=await u(t.read())){let t=(r+n.decode(e.value,{stream:!0})).split(`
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
`,R=A.VariableDefinition;Array.isArray(R)&&R.push(k(`Directive`));var Se=/^Variable "\$\w+" is never used/,Ce=e=>he(D(`${e}\n${xe}`)),we=(e,t,n)=>{let{state:r}=O(t,n,1);return r.kind!==`Directive`||r.prevState?.kind!==`VariableDefinition`?de(e,t,n):[{label:`draw`,info:e.getDirective(`draw`)?.description??void 0}]},Te=()=>[w({suggest:we,ignored:Se}),j.lineWrapping],Ee=e=>({request:e,errors:[],seeds:new Map});function De(e,t){switch(t.event){case`error`:return{...e,errors:[...e.errors,t]};case`start`:return{...e,start:t};case`seed`:return{...e,seeds:new Map(e.seeds).set(t.seed,t)};case`minimising`:return{...e,minimising:t};case`failure`:return{...e,failure:t};case`coverage`:return{...e,coverage:t};case`end`:return{...e,end:{exit:t.exit}};case`aborted`:return{...e,end:{problem:t.message}};default:return e}}var z=e=>[...e.seeds.values()].filter(e=>e.verdict===`pass`).length;function Oe(e){let{end:t,failure:n,start:r,minimising:i}=e;if(n?.of_vivarium)return{tone:`bad`,title:`Seed ${n.seed} found a fault of Vivarium`,detail:`Your application is not the cause. Please download the plan and report it.`};if(n)return{tone:`bad`,title:`Seed ${n.seed} failed`};if(!t&&i){let e=`Down to ${S(i.flows,`flow`)} and ${S(i.faults,`fault`)}.`;return{tone:`warn`,title:`Minimising the failure of seed ${i.seed}`,detail:e}}if(!t)return{title:r?`Running`:`Checking the workload`};if(t===`stopped`)return{tone:`warn`,title:`Stopped`};if(`problem`in t)return{tone:`bad`,title:`The run did not finish`,detail:t.problem};if(e.errors.length>0)return{tone:`bad`,title:`The workload cannot run`};if(e.coverage?.gaps.length)return{tone:`bad`,title:`The seeds did not exercise the whole workload`};if(t.exit!==0)return{tone:`bad`,title:`The simulator ended with exit code ${t.exit}`};let a=r?.invariants??[],o=a.length?`${a.join(`, `)} held after every commit.`:`There is no @invariant, so only the built-in checkers ran.`;return{tone:`ok`,title:`${S(z(e),`seed`)} passed`,detail:o}}function ke(e,{seeds:t}){let n=[...e.seeds.values()].reduce((e,t)=>e+t.virtual_ms,0)/1e3;return`${b(z(e))} of ${S(t,`seed`)} passed, ${b(Math.round(n))} s simulated`}function B(e,{file:t,line:n,column:r,message:i},a){if(t===`workload.graphql`&&n&&a===e.request.workload)return{line:n,column:[...a.split(`
`)[n-1]??``].slice(0,(r??1)-1).join(``).length+1,message:i}}var V=ie(`simulation.draft`),H=16e6,Ae=`Vivarium simulation</title>`,U=a(oe(V)??``),W=a({seeds:`100`,from:`1`,allow:``,migrates:!1}),G=a(void 0),K=a(void 0),q;function J(e){U.value=e,re(V,e)}async function je(e){if(q)return;q=new AbortController;let t=Ee(e);G.value=t,K.value=void 0;let n={problem:`The connection ended before the run did.`};try{for await(let n of ye(e,q.signal))if(t=De(t,n),G.value=t,n.event===`failure`&&n.page&&(K.value={name:`${n.seed}.html`,html:n.page}),t.end)break}catch(e){n=p(e)?`stopped`:{problem:i(e)},Y()}q=void 0,G.value={end:n,...t}}var Y=()=>q?.abort();async function Me(e){if(e.size>H)throw Error(`${e.name} is larger than ${ae(H)}.`);let t=await e.text();if(!t.includes(Ae))throw Error(`${e.name} is not the report of a simulation. Open an .html file of sim-failures.`);K.value={name:e.name,html:t}}var Ne={pass:`passed`,fail:`failed`,invalid:`invalid`,unknown:`no verdict`};function Pe({run:e,onFault:t,onReport:n}){let{tone:r,title:i,detail:a}=Oe(e),{start:o,failure:s,coverage:c}=e;return h(`div`,{class:`sheet sim-outcome`,role:`region`,"aria-label":`Outcome`,tabIndex:0,children:[h(`div`,{role:`status`,children:[h(`h2`,{class:r,children:i}),a&&h(`p`,{class:`muted`,children:a}),o?.generated&&h(`p`,{class:`muted`,children:`The workload has no steps, so generated operations run.`})]}),e.errors.length>0&&h(Fe,{run:e,onFault:t}),s&&h(Le,{failure:s,onReport:()=>n(s)}),o&&h(Ie,{run:e,start:o}),c&&h(Re,{coverage:c})]})}function Fe({run:e,onFault:t}){return h(`ul`,{class:`errors all card`,"aria-label":`Errors`,children:e.errors.map((n,r)=>{let i=B(e,n,U.value),a=[n.file,n.line,n.column].filter(Boolean).join(`:`);return h(`li`,{children:[i?h(`button`,{type:`button`,class:`link mono`,onClick:()=>t(i),children:a}):a&&h(`span`,{class:`mono muted`,children:a}),h(`span`,{children:n.message})]},r)})})}function Ie({run:e,start:t}){let n=ke(e,t),r=(e,t)=>`Seed ${e}: ${t?Ne[t.verdict]:`not run`}${t?.checker?` (${t.checker})`:``}`;return h(P,{title:`Seeds`,aside:h(`span`,{class:`muted`,children:n}),children:h(`div`,{class:`sim-seeds`,role:`img`,"aria-label":n,children:Array.from({length:t.seeds},(n,i)=>{let a=e.seeds.get(t.from+i);return h(`span`,{"data-verdict":a?.verdict,title:r(t.from+i,a)},i)})})})}function Le({failure:e,onReport:t}){let{seed:n,story:r,plan:i,page:a}=e,[o,...s]=r.trimEnd().split(`
`);return h(P,{title:`Story`,children:[h(`p`,{class:`sim-headline`,children:o?.replace(/^FAIL /,``)}),s.length>0&&h(`pre`,{class:`sim-story`,children:s.map((e,t)=>h(`span`,{children:`${e.replace(/^ {2}/,``)}\n`},t))}),h(`p`,{class:`related`,children:[a&&h(`button`,{type:`button`,class:`run`,onClick:t,children:`Show the report`}),h(`button`,{type:`button`,class:`plain`,onClick:()=>C(`${n}.toml`,[i],`application/toml`),children:`Download the plan`}),a&&h(`button`,{type:`button`,class:`plain`,onClick:()=>C(`${n}.html`,[a],`text/html`),children:`Download the report`})]}),h(`p`,{class:`muted`,children:[h(`code`,{children:[`vivarium sim replay `,n,`.toml`]}),` repeats it exactly.`]})]})}function Re({coverage:e}){return h(P,{title:`Coverage`,children:[e.gaps.length>0&&h(`ul`,{class:`errors all`,"aria-label":`Gaps`,children:e.gaps.map(e=>h(`li`,{children:e},e))}),h(`div`,{class:`gridbox`,role:`region`,"aria-label":`Steps`,tabIndex:0,children:h(`table`,{class:`grid`,children:[h(`thead`,{children:h(`tr`,{children:[h(`th`,{children:`Step`}),h(`th`,{class:`number`,children:`Succeeded`}),h(`th`,{class:`number`,children:`Refused`}),h(`th`,{children:`Commonest refusal`})]})}),h(`tbody`,{children:e.steps.map(({name:e,succeeded:t,refused:n,refusal:r})=>h(`tr`,{children:[h(`td`,{class:`mono`,children:e}),h(`td`,{class:`number`,children:b(t)}),h(`td`,{class:`number`,children:b(n)}),h(`td`,{class:`wrap muted sim-refusal`,children:r})]},e))})]})})]})}var ze=`${ee}/playground/report.html`;function Be({report:e}){let t=g(!1),n=n=>{t.current||(t.current=!0,n.contentWindow?.postMessage(e.html,`*`))};return h(`iframe`,{class:`sim-frame`,title:`Report ${e.name}`,sandbox:`allow-scripts`,src:ze,onLoad:e=>n(e.currentTarget)})}var Ve=f(`Outcome`,`Report`);function He({availability:t,view:n,onView:r,isWide:a,onWide:o,onFault:c}){let u=e=>e&&Me(e).then(()=>r(`Report`),e=>s(i(e))),d=()=>{let e=Object.assign(document.createElement(`input`),{type:`file`,accept:`.html`});e.addEventListener(`change`,()=>u(e.files?.[0])),e.click()},f=({seed:e,page:t})=>{t&&K.value?.html!==t&&(K.value={name:`${e}.html`,html:t}),r(`Report`)},p=ge(([e])=>u(e));se(`simulation`,[{name:`Open a saved report`,keywords:`simulation html failure`,act:d}],[]);let g=m(()=>K.value&&h(Be,{report:K.value},e()),[K.value]);return h(`div`,{class:`column grow sim-results`,"data-over":p||void 0,children:[h(`div`,{class:`bar`,children:[h(l,{label:`Results`,tabs:Ve,value:n,onChange:r}),h(`span`,{class:`grow`}),n===`Report`&&g&&h(`button`,{type:`button`,class:`ghost sim-widen`,"aria-pressed":a,onClick:()=>o(!a),children:`Full width`}),h(`button`,{type:`button`,class:`ghost`,onClick:d,children:`Open a report`})]}),n===`Report`?g??h(Ue,{}):G.value?h(Pe,{run:G.value,onFault:c,onReport:f}):t?.reason?h(Ge,{reason:t.reason}):h(We,{})]})}function Ue(){return h(`div`,{class:`empty`,children:[h(`h2`,{children:`No report yet`}),h(`p`,{children:[`A report shows a failed run on a time axis. Open one that `,h(`code`,{children:`vivarium sim`}),` has saved in`,` `,h(`code`,{children:`sim-failures`}),`, or drop it here. It stays in this browser.`]})]})}function We(){return h(`div`,{class:`sheet sim-outcome`,role:`region`,"aria-label":`Outcome`,tabIndex:0,children:[h(`div`,{children:[h(`h2`,{children:`Test your application under faults`}),h(`p`,{class:`muted`,children:`Each seed runs the workload on a simulated cluster with this schema: concurrent clients, crashes, partitions and lost answers. Your records are neither read nor changed.`})]}),h(`dl`,{class:`sim-directives`,children:[h(`dt`,{children:`@setup`}),h(`dd`,{children:`A mutation that runs before the faults.`}),h(`dt`,{children:`@step(flow: "buy")`}),h(`dd`,{children:`A step of a flow. One client runs the steps in order.`}),h(`dt`,{children:`@export(as: "seen")`}),h(`dd`,{children:`Keeps a field's value for the later steps.`}),h(`dt`,{children:`@draw(min: 1, max: 3)`}),h(`dd`,{children:`Chooses a variable's value.`}),h(`dt`,{children:`@invariant(expr: "…")`}),h(`dd`,{children:`A query whose answer is checked after every commit.`})]})]})}function Ge({reason:e}){return h(`div`,{class:`sheet sim-outcome`,role:`region`,"aria-label":`Outcome`,tabIndex:0,children:[h(`div`,{children:[h(`h2`,{children:`Simulations cannot be started here`}),h(`p`,{class:`muted`,children:e.split("`").map((e,t)=>t%2?h(`code`,{children:e},t):e)})]}),h(`div`,{children:[h(`p`,{children:`Run the workload on your own machine, and open its report here:`}),h(`pre`,{children:`vivarium sim run schema.graphql workload.graphql`}),h(`button`,{type:`button`,class:`plain`,disabled:!U.value.trim(),onClick:()=>C(`workload.graphql`,[U.value]),children:`Download the workload`})]})]})}var X=`sim-options`,Ke=2**32-1;function Z({seedsMax:e,schemaDraft:t,onRun:n}){let{seeds:r,from:i,allow:a,migrates:o}=W.value,s=e=>{W.value={...W.value,...e}},c=e=>({value:W.value[e],onInput:t=>s({[e]:t.currentTarget.value})});return h(`form`,{id:X,class:`bar wraps foot sim-options`,"aria-label":`Options of the run`,onSubmit:e=>{e.preventDefault(),n({workload:U.value,migrate:o?t:void 0,seeds:Number(r),from:Number(i),allow:a.split(/[\s,]+/).filter(Boolean)})},children:[h(`label`,{class:`check`,children:[`Seeds `,h(`input`,{type:`number`,required:!0,min:1,max:e,...c(`seeds`)})]}),h(`label`,{class:`check`,children:[`First seed `,h(`input`,{type:`number`,required:!0,min:0,max:Ke,...c(`from`)})]}),h(`label`,{class:`check sim-allow`,title:`Findings that you intend, separated by spaces`,children:[`Allow `,h(`input`,{class:`grow`,placeholder:`lost-update:Buy`,spellcheck:!1,...c(`allow`)})]}),t&&h(`label`,{class:`check`,children:[h(`input`,{type:`checkbox`,checked:o,onChange:()=>s({migrates:!o})}),`Migrate to the draft of the Schema page`]}),h(`button`,{type:`submit`,hidden:!0})]})}var Q=e=>({available:!1,reason:e,seedsMax:0});async function qe(){return n.value?ve().catch(e=>Q(i(e))):Q("They need an admin of `vivarium serve --dev` or `vivarium demo`.")}function Je(){let e=fe(),t=r(qe,[n.value]).value,[i,a]=_(`Workload`),[o,s]=_(`Outcome`),[c,l]=_(!1);x(()=>Y,[]),x(()=>{t?.reason&&a(`Results`)},[t?.reason]);let u=e=>{s(e),a(`Results`)},d=t=>{y(()=>{a(`Workload`),l(!1)}),e.current&&t?le(e.current,pe(e.current,t.line,t.column)):e.current?.focus()};return h(`div`,{class:`page`,children:[h(te,{to:`editor`,focus:d}),h(me,{id:`simulation`,panes:[{name:`Workload`,class:c&&o===`Report`?`sim-aside`:``,content:h(Ye,{editor:e,availability:t,onRun:e=>{u(`Outcome`),je(e)}})},{name:`Results`,content:h(He,{availability:t,view:o,isWide:c,onView:u,onWide:l,onFault:d})}],shown:i,onShow:a})]})}function $(){return document.forms.namedItem(X)?.requestSubmit(),!0}function Ye({editor:e,availability:t,onRun:n}){let i=t?.available===!0,a=m(Te,[]),o=r(N).value?.sdl,s=Xe(e,i),c=G.value,l=m(()=>c?.errors.flatMap(e=>B(c,e,U.peek())??[]),[c?.errors]);M($,Y);let u=c&&!c.end;return h(ne,{children:[h(`div`,{class:`bar`,children:[h(`h1`,{class:`title sim-title grow`,children:`Simulation`}),h(`button`,{type:`button`,class:`ghost`,title:`Replace the text with operations for this schema`,disabled:!i||u,onClick:s,children:`Generate`}),h(`button`,{type:`button`,class:u?`run stop`:`run`,disabled:!i,onClick:u?Y:$,children:[u?`Stop`:`Run`,` `,h(`kbd`,{class:`optional`,children:ce(v[u?`cancel`:`run`].key)})]})]}),h(`div`,{class:`grow`,children:h(T,{label:`Workload`,doc:U.peek(),language:a,keys:[{key:v.run.key,run:$}],onChange:J,faults:l,view:e})}),i&&h(Z,{seedsMax:t.seedsMax,schemaDraft:o,onRun:n})]})}function Xe(e,t){let n=r(async()=>c.value&&Ce(await o()),[c.value]).value;x(()=>{e.current&&n&&_e(e.current,n)},[n]);let a=t&&d.value.length>0,l=()=>U.peek().trim()===``,u=e=>s(i(e));x(()=>{a&&l()&&L().then(t=>e.current&&l()&&ue(e.current,t),u)},[a]);let f=t=>{let n=U.peek();e.current&&n!==t&&(E(e.current,t),n.trim()&&s(`The workload was replaced.`,{name:`Undo`,act:()=>e.current?E(e.current,n):J(n)}))};return()=>a?L().then(f,u):s(`This database has no collections yet.`)}export{Je as default};