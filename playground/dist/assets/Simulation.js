import{$n as e,Bt as t,E as n,I as r,L as i,Ln as a,Nn as o,Sn as s,St as c,T as l,Tt as u,Ut as d,Xn as f,Yn as p,Yt as ee,b as m,bt as h,cr as g,ct as te,er as _,et as ne,jn as v,jt as y,lr as re,mr as ie,n as ae,t as oe,tr as b,ut as se,x,yn as S,yt as ce,zn as C}from"./app.js";import{$ as le,C as w,J as ue,Q as de,T as fe,X as T,Y as pe,Z as me,at as he,bn as ge,mn as _e,q as E,w as D}from"./Query.js";import{f as O,m as k,p as A,tt as j}from"./codemirror.js";import{t as M}from"./useRunKeys.js";import{loadDraft as N}from"./declared.js";import{t as P}from"./Card.js";var F=`/admin/simulation`,I={method:`POST`,headers:{"content-type":`application/json`}},ve=async()=>v((await o(F)).json());async function L(){let e=await o(`${F}/init`,{...I,body:`{}`});return(await v(e.json())).workload}async function*ye(e,t){let{body:n}=await o(F,{...I,signal:t,body:JSON.stringify(e)});n&&(yield*be(n))}async function*be(e){let[t,n]=[e.getReader(),new TextDecoder],r=``;for(let e=await v(t.read());!e.done;e=await v(t.read())){let t=(r+n.decode(e.value,{stream:!0})).split(`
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
`,R=A.VariableDefinition;Array.isArray(R)&&R.push(k(`Directive`));var Se=/^Variable "\$\w+" is never used/,Ce=e=>_e(ge(`${e}\n${xe}`)),we=(e,t,n)=>{let{state:r}=O(t,n,1);return r.kind!==`Directive`||r.prevState?.kind!==`VariableDefinition`?fe(e,t,n):[{label:`draw`,info:e.getDirective(`draw`)?.description??void 0}]},Te=()=>[w({suggest:we,ignored:Se}),j.lineWrapping],Ee=e=>({request:e,errors:[],seeds:new Map});function De(e,t){switch(t.event){case`error`:return{...e,errors:[...e.errors,t]};case`start`:return{...e,start:t};case`seed`:return{...e,seeds:new Map(e.seeds).set(t.seed,t)};case`minimising`:return{...e,minimising:t};case`failure`:return{...e,failure:t};case`coverage`:return{...e,coverage:t};case`end`:return{...e,end:{exit:t.exit}};case`aborted`:return{...e,end:{problem:t.message}};default:return e}}var z=e=>[...e.seeds.values()].filter(e=>e.verdict===`pass`).length;function Oe(e){let{end:t,failure:n,start:r,minimising:i}=e;if(n?.of_vivarium)return{tone:`bad`,title:`Seed ${n.seed} found a fault of Vivarium`,detail:`Your application is not the cause. Please download the plan and report it.`};if(n)return{tone:`bad`,title:`Seed ${n.seed} failed`};if(!t&&i){let e=`Down to ${x(i.flows,`flow`)} and ${x(i.faults,`fault`)}.`;return{tone:`warn`,title:`Minimising the failure of seed ${i.seed}`,detail:e}}if(!t)return{title:r?`Running`:`Checking the workload`};if(t===`stopped`)return{tone:`warn`,title:`Stopped`};if(`problem`in t)return{tone:`bad`,title:`The run did not finish`,detail:t.problem};if(e.errors.length>0)return{tone:`bad`,title:`The workload cannot run`};if(e.coverage?.gaps.length)return{tone:`bad`,title:`The seeds did not exercise the whole workload`};if(t.exit!==0)return{tone:`bad`,title:`The simulator ended with exit code ${t.exit}`};let a=r?.invariants??[],o=a.length?`${a.join(`, `)} held after every commit.`:`There is no @invariant, so only the built-in checkers ran.`;return{tone:`ok`,title:`${x(z(e),`seed`)} passed`,detail:o}}function ke(e,{seeds:t}){let n=[...e.seeds.values()].reduce((e,t)=>e+t.virtual_ms,0)/1e3;return`${m(z(e))} of ${x(t,`seed`)} passed, ${m(Math.round(n))} s simulated`}function B(e,{file:t,line:n,column:r,message:i},a){if(t===`workload.graphql`&&n&&a===e.request.workload)return{line:n,column:[...a.split(`
`)[n-1]??``].slice(0,(r??1)-1).join(``).length+1,message:i}}var V=re(`simulation.draft`),H=16e6,Ae=`Vivarium simulation</title>`,U=p(te(V)??``),W=p({seeds:`100`,from:`1`,allow:``,migrates:!1}),G=p(void 0),K=p(void 0),q;function J(e){U.value=e,se(V,e)}async function je(e){if(q)return;q=new AbortController;let t=Ee(e);G.value=t,K.value=void 0;let n={problem:`The connection ended before the run did.`};try{for await(let n of ye(e,q.signal))if(t=De(t,n),G.value=t,n.event===`failure`&&n.page&&(K.value={name:`${n.seed}.html`,html:n.page}),t.end)break}catch(e){n=a(e)?`stopped`:{problem:C(e)},Y()}q=void 0,G.value={end:n,...t}}var Y=()=>q?.abort();async function Me(e){if(e.size>H)throw Error(`${e.name} is larger than ${l(H)}.`);let t=await e.text();if(!t.includes(Ae))throw Error(`${e.name} is not the report of a simulation. Open an .html file of sim-failures.`);K.value={name:e.name,html:t}}var Ne={pass:`passed`,fail:`failed`,invalid:`invalid`,unknown:`no verdict`};function Pe({run:e,onFault:t,onReport:n}){let{tone:r,title:i,detail:a}=Oe(e),{start:o,failure:s,coverage:c}=e;return u(`div`,{class:`sheet sim-outcome`,role:`region`,"aria-label":`Outcome`,tabIndex:0,children:[u(`div`,{role:`status`,children:[u(`h2`,{class:r,children:i}),a&&u(`p`,{class:`muted`,children:a}),o?.generated&&u(`p`,{class:`muted`,children:`The workload has no steps, so generated operations run.`})]}),e.errors.length>0&&u(Fe,{run:e,onFault:t}),s&&u(Le,{failure:s,onReport:()=>n(s)}),o&&u(Ie,{run:e,start:o}),c&&u(Re,{coverage:c})]})}function Fe({run:e,onFault:t}){return u(`ul`,{class:`errors all card`,"aria-label":`Errors`,children:e.errors.map((n,r)=>{let i=B(e,n,U.value),a=[n.file,n.line,n.column].filter(Boolean).join(`:`);return u(`li`,{children:[i?u(`button`,{type:`button`,class:`link mono`,onClick:()=>t(i),children:a}):a&&u(`span`,{class:`mono muted`,children:a}),u(`span`,{children:n.message})]},r)})})}function Ie({run:e,start:t}){let n=ke(e,t),r=(e,t)=>`Seed ${e}: ${t?Ne[t.verdict]:`not run`}${t?.checker?` (${t.checker})`:``}`;return u(P,{title:`Seeds`,aside:u(`span`,{class:`muted`,children:n}),children:u(`div`,{class:`sim-seeds`,role:`img`,"aria-label":n,children:Array.from({length:t.seeds},(n,i)=>{let a=e.seeds.get(t.from+i);return u(`span`,{"data-verdict":a?.verdict,title:r(t.from+i,a)},i)})})})}function Le({failure:e,onReport:t}){let{seed:n,story:r,plan:i,page:a}=e,[o,...s]=r.trimEnd().split(`
`);return u(P,{title:`Story`,children:[u(`p`,{class:`sim-headline`,children:o?.replace(/^FAIL /,``)}),s.length>0&&u(`pre`,{class:`sim-story`,children:s.map((e,t)=>u(`span`,{children:`${e.replace(/^ {2}/,``)}\n`},t))}),u(`p`,{class:`related`,children:[a&&u(`button`,{type:`button`,class:`run`,onClick:t,children:`Show the report`}),u(`button`,{type:`button`,class:`plain`,onClick:()=>h(`${n}.toml`,[i],`application/toml`),children:`Download the plan`}),a&&u(`button`,{type:`button`,class:`plain`,onClick:()=>h(`${n}.html`,[a],`text/html`),children:`Download the report`})]}),u(`p`,{class:`muted`,children:[u(`code`,{children:[`vivarium sim replay `,n,`.toml`]}),` repeats it exactly.`]})]})}function Re({coverage:e}){return u(P,{title:`Coverage`,children:[e.gaps.length>0&&u(`ul`,{class:`errors all`,"aria-label":`Gaps`,children:e.gaps.map(e=>u(`li`,{children:e},e))}),u(`div`,{class:`gridbox`,role:`region`,"aria-label":`Steps`,tabIndex:0,children:u(`table`,{class:`grid`,children:[u(`thead`,{children:u(`tr`,{children:[u(`th`,{children:`Step`}),u(`th`,{class:`number`,children:`Succeeded`}),u(`th`,{class:`number`,children:`Refused`}),u(`th`,{children:`Commonest refusal`})]})}),u(`tbody`,{children:e.steps.map(({name:e,succeeded:t,refused:n,refusal:r})=>u(`tr`,{children:[u(`td`,{class:`mono`,children:e}),u(`td`,{class:`number`,children:m(t)}),u(`td`,{class:`number`,children:m(n)}),u(`td`,{class:`wrap muted sim-refusal`,children:r})]},e))})]})})]})}var ze=`${g}/playground/report.html`;function Be({report:t}){let n=e(!1),r=e=>{n.current||(n.current=!0,e.contentWindow?.postMessage(t.html,`*`))};return u(`iframe`,{class:`sim-frame`,title:`Report ${t.name}`,sandbox:`allow-scripts`,src:ze,onLoad:e=>r(e.currentTarget)})}var Ve=i(`Outcome`,`Report`);function He({availability:e,view:t,onView:n,isWide:i,onWide:a,onFault:o}){let s=e=>e&&Me(e).then(()=>n(`Report`),e=>c(C(e))),l=()=>{let e=Object.assign(document.createElement(`input`),{type:`file`,accept:`.html`});e.addEventListener(`change`,()=>s(e.files?.[0])),e.click()},d=({seed:e,page:t})=>{t&&K.value?.html!==t&&(K.value={name:`${e}.html`,html:t}),n(`Report`)},f=E(([e])=>s(e));ce(`simulation`,[{name:`Open a saved report`,keywords:`simulation html failure`,act:l}],[]);let p=b(()=>K.value&&u(Be,{report:K.value},ne()),[K.value]);return u(`div`,{class:`column grow sim-results`,"data-over":f||void 0,children:[u(`div`,{class:`bar`,children:[u(r,{label:`Results`,tabs:Ve,value:t,onChange:n}),u(`span`,{class:`grow`}),t===`Report`&&p&&u(`button`,{type:`button`,class:`ghost sim-widen`,"aria-pressed":i,onClick:()=>a(!i),children:`Full width`}),u(`button`,{type:`button`,class:`ghost`,onClick:l,children:`Open a report`})]}),t===`Report`?p??u(Ue,{}):G.value?u(Pe,{run:G.value,onFault:o,onReport:d}):e?.reason?u(Ge,{reason:e.reason}):u(We,{})]})}function Ue(){return u(`div`,{class:`empty`,children:[u(`h2`,{children:`No report yet`}),u(`p`,{children:[`A report shows a failed run on a time axis. Open one that `,u(`code`,{children:`vivarium sim`}),` has saved in`,` `,u(`code`,{children:`sim-failures`}),`, or drop it here. It stays in this browser.`]})]})}function We(){return u(`div`,{class:`sheet sim-outcome`,role:`region`,"aria-label":`Outcome`,tabIndex:0,children:[u(`div`,{children:[u(`h2`,{children:`Test your application under faults`}),u(`p`,{class:`muted`,children:`Each seed runs the workload on a simulated cluster with this schema: concurrent clients, crashes, partitions and lost answers. Your records are neither read nor changed.`})]}),u(`dl`,{class:`sim-directives`,children:[u(`dt`,{children:`@setup`}),u(`dd`,{children:`A mutation that runs before the faults.`}),u(`dt`,{children:`@step(flow: "buy")`}),u(`dd`,{children:`A step of a flow. One client runs the steps in order.`}),u(`dt`,{children:`@export(as: "seen")`}),u(`dd`,{children:`Keeps a field's value for the later steps.`}),u(`dt`,{children:`@draw(min: 1, max: 3)`}),u(`dd`,{children:`Chooses a variable's value.`}),u(`dt`,{children:`@invariant(expr: "…")`}),u(`dd`,{children:`A query whose answer is checked after every commit.`})]})]})}function Ge({reason:e}){return u(`div`,{class:`sheet sim-outcome`,role:`region`,"aria-label":`Outcome`,tabIndex:0,children:[u(`div`,{children:[u(`h2`,{children:`Simulations cannot be started here`}),u(`p`,{class:`muted`,children:e.split("`").map((e,t)=>t%2?u(`code`,{children:e},t):e)})]}),u(`div`,{children:[u(`p`,{children:`Run the workload on your own machine, and open its report here:`}),u(`pre`,{children:`vivarium sim run schema.graphql workload.graphql`}),u(`button`,{type:`button`,class:`plain`,disabled:!U.value.trim(),onClick:()=>h(`workload.graphql`,[U.value]),children:`Download the workload`})]})]})}var X=`sim-options`,Ke=2**32-1;function Z({seedsMax:e,schemaDraft:t,onRun:n}){let{seeds:r,from:i,allow:a,migrates:o}=W.value,s=e=>{W.value={...W.value,...e}},c=e=>({value:W.value[e],onInput:t=>s({[e]:t.currentTarget.value})});return u(`form`,{id:X,class:`bar wraps foot sim-options`,"aria-label":`Options of the run`,onSubmit:e=>{e.preventDefault(),n({workload:U.value,migrate:o?t:void 0,seeds:Number(r),from:Number(i),allow:a.split(/[\s,]+/).filter(Boolean)})},children:[u(`label`,{class:`check`,children:[`Seeds `,u(`input`,{type:`number`,required:!0,min:1,max:e,...c(`seeds`)})]}),u(`label`,{class:`check`,children:[`First seed `,u(`input`,{type:`number`,required:!0,min:0,max:Ke,...c(`from`)})]}),u(`label`,{class:`check sim-allow`,title:`Findings that you intend, separated by spaces`,children:[`Allow `,u(`input`,{class:`grow`,placeholder:`lost-update:Buy`,spellcheck:!1,...c(`allow`)})]}),t&&u(`label`,{class:`check`,children:[u(`input`,{type:`checkbox`,checked:o,onChange:()=>s({migrates:!o})}),`Migrate to the draft of the Schema page`]}),u(`button`,{type:`submit`,hidden:!0})]})}var Q=e=>({available:!1,reason:e,seedsMax:0});async function qe(){return d.value?ve().catch(e=>Q(C(e))):Q("They need an admin of `vivarium serve --dev` or `vivarium demo`.")}function Je(){let e=pe(),t=n(qe,[d.value]).value,[r,i]=_(`Workload`),[a,o]=_(`Outcome`),[s,c]=_(!1);f(()=>Y,[]),f(()=>{t?.reason&&i(`Results`)},[t?.reason]);let l=e=>{o(e),i(`Results`)},p=t=>{ae(()=>{i(`Workload`),c(!1)}),e.current&&t?le(e.current,me(e.current,t.line,t.column)):e.current?.focus()};return u(`div`,{class:`page`,children:[u(oe,{to:`editor`,focus:p}),u(he,{id:`simulation`,panes:[{name:`Workload`,class:s&&a===`Report`?`sim-aside`:``,content:u(Ye,{editor:e,availability:t,onRun:e=>{l(`Outcome`),je(e)}})},{name:`Results`,content:u(He,{availability:t,view:a,isWide:s,onView:l,onWide:c,onFault:p})}],shown:r,onShow:i})]})}function $(){return document.forms.namedItem(X)?.requestSubmit(),!0}function Ye({editor:e,availability:t,onRun:r}){let i=t?.available===!0,a=b(Te,[]),o=n(N).value?.sdl,c=Xe(e,i),l=G.value,d=b(()=>l?.errors.flatMap(e=>B(l,e,U.peek())??[]),[l?.errors]);M($,Y);let f=l&&!l.end;return u(ie,{children:[u(`div`,{class:`bar`,children:[u(`h1`,{class:`title sim-title grow`,children:`Simulation`}),u(`button`,{type:`button`,class:`ghost`,title:`Replace the text with operations for this schema`,disabled:!i||f,onClick:c,children:`Generate`}),u(`button`,{type:`button`,class:f?`run stop`:`run`,disabled:!i,onClick:f?Y:$,children:[f?`Stop`:`Run`,` `,u(`kbd`,{class:`optional`,children:s(S[f?`cancel`:`run`].key)})]})]}),u(`div`,{class:`grow`,children:u(ue,{label:`Workload`,doc:U.peek(),language:a,keys:[{key:S.run.key,run:$}],onChange:J,faults:d,view:e})}),i&&u(Z,{seedsMax:t.seedsMax,schemaDraft:o,onRun:r})]})}function Xe(e,r){let i=n(async()=>t.value&&Ce(await ee()),[t.value]).value;f(()=>{e.current&&i&&D(e.current,i)},[i]);let a=r&&y.value.length>0,o=()=>U.peek().trim()===``,s=e=>c(C(e));f(()=>{a&&o()&&L().then(t=>e.current&&o()&&de(e.current,t),s)},[a]);let l=t=>{let n=U.peek();e.current&&n!==t&&(T(e.current,t),n.trim()&&c(`The workload was replaced.`,{name:`Undo`,act:()=>e.current?T(e.current,n):J(n)}))};return()=>a?L().then(l,s):c(`This database has no collections yet.`)}export{Je as default};