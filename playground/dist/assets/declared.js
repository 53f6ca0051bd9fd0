import{Q,Qn as e,Wn as o,Zn as u,at as t,cn as a,er as n,gn as s,it as c,ln as l,ot as r,rt as d,un as ee}from"./app.js";import{t as f}from"./codemirror.js";var te=55296;function p(e){let t=0;for(let[n]of e.join().matchAll(/[{}()]/g))if((t+=`{(`.includes(n)?1:-1)<0)return!1;return t===0}function m(e){let t=[];for(let n of e.toSorted((e,t)=>e.from-t.from||e.to-t.to)){let e=t.at(-1);e&&(n.from<e.to||n.from===e.from&&n.to===e.to)?(e.to=Math.max(e.to,n.to),e.hunks.push(n)):t.push({from:n.from,to:n.to,hunks:[n]})}return t}var h=(e,t,n)=>[`<<<<<<< your draft`,...e,`=======`,...t,`>>>>>>> ${n}`],g=`schema`,_=new t(`localStorage`,`drafts`),v,y=n(void 0),b=n(0),x=n(``),S=n(``),C=n(0),w=n(``),T=e(()=>y.value?.version),E=e(()=>({sdl:x.value,base:b.value,version:T.value})),D=e(()=>y.value!==void 0&&b.value!==y.value.version),O=n(void 0),k=e(()=>O.value?.subject===E.value?O.value:void 0),ne=e(()=>D.value?[]:O.value?.changes??[]),re=e(()=>O.value?.faults??[]),A=`# Types with @collection are stored. Vivarium makes their queries, filters and mutations.
# @history keeps old versions of records, for time travel and undo.

type Artist @collection @history(retain: "P7D") {
  id: ID!
  name: String! @unique
  albums: [Album!]! @relation(inverse: "artist", onDelete: CASCADE)
}

type Album @collection @history(retain: "P7D") {
  id: ID!
  title: String! @index
  artist: Artist! @relation(inverse: "albums")
  tracks: [Track!]! @relation(inverse: "album", onDelete: CASCADE)
}

type Track @collection @history(retain: "P7D") {
  id: ID!
  name: String! @index
  milliseconds: Int! @default(value: 0) @check(expr: { gte: 0 })
  composer: String
  album: Album @relation(inverse: "tracks")
}
`,j=({coordinate:e,description:t})=>`${e} ${t}`,M=()=>y.value?.version===0&&x.value===`# Types with @collection are stored. Vivarium makes their queries, filters and mutations.
# @history keeps old versions of records, for time travel and undo.

type Artist @collection @history(retain: "P7D") {
  id: ID!
  name: String! @unique
  albums: [Album!]! @relation(inverse: "artist", onDelete: CASCADE)
}

type Album @collection @history(retain: "P7D") {
  id: ID!
  title: String! @index
  artist: Artist! @relation(inverse: "albums")
  tracks: [Track!]! @relation(inverse: "album", onDelete: CASCADE)
}

type Track @collection @history(retain: "P7D") {
  id: ID!
  name: String! @index
  milliseconds: Int! @default(value: 0) @check(expr: { gte: 0 })
  composer: String
  album: Album @relation(inverse: "tracks")
}
`,N=()=>x.value!==(y.value?.sdl??``);async function P(){W&&await q(K()),v=await a();for(let e of _.left())await q(e);let e=(await Q(`drafts`)).find(e=>e.id===g);return e?.created===void 0||e.created===v?e:void 0}var F=0;async function I(){F+=1;let e=F,t=await l();e!==F&&y.value||(y.value=t)}async function L(){try{await I();let e=await P();if(w.value=``,W)return void X();V(e&&e.sdl!==y.value?.sdl?e:Z())}catch(e){w.value=o(e)}}async function ie(){w.value&&(C.value>0?await R():await L())}async function R(){let e=y.value;try{await I()}catch(e){w.value=o(e);return}let t=x.value===e?.sdl&&b.value===e.version;D.value&&(t||!N())?await i():await X()}async function z(e){F+=1,u(()=>{y.value=e,b.value=e.version,O.value=void 0}),await Promise.all([q(K()),X()])}async function B(){let[e]=await Promise.all([s(),I()]),{sdl:t,version:n}=y.value,r=function(e,t){let n=e=>e.split(/\r?\n/);if(e.common===void 0)return{text:h([e.mine],[e.theirs],t).join(`
`),conflicts:1};let r=n(e.common),Q=[`mine`,`theirs`].flatMap(t=>function(e,t,n){let r=new Map([...new Set([...t,...n])].map((e,t)=>[e,String.fromCharCode(t)]));if(r.size>te)return[{side:e,from:0,to:t.length,lines:n}];let Q=e=>e.map(e=>r.get(e)).join(``);return f(Q(t),Q(n)).map(({fromA:t,toA:r,fromB:Q,toB:a})=>({side:e,from:t,to:r,lines:n.slice(Q,a)}))}(t,r,n(e[t]))),a=[],o=0,s=0;for(let{from:e,to:n,hunks:c}of m(Q)){let Q=t=>c.filter(e=>e.side===t).reduceRight((t,n)=>t.toSpliced(n.from-e,n.to-n.from,...n.lines),r.slice(e,n)),l=Q(`mine`),u=Q(`theirs`);a.push(r.slice(s,e)),s=n,c.length===1?a.push(c[0]?.lines??[]):JSON.stringify(l)===JSON.stringify(u)?a.push(l):e===n&&[l,u].every(p)?a.push(u,l):(a.push(h(l,u,t)),o+=1)}return{text:[...a.flat(),...r.slice(s)].join(`
`),conflicts:o}}({common:b.value===0?``:e.find(e=>e.version===b.value)?.sdl,mine:x.value,theirs:t},`version ${n}`);return await $({sdl:r.text,base:n}),r.conflicts}function V(e){clearTimeout(U),W=!1,u(()=>{x.value=e.sdl,b.value=e.base,C.value+=1}),X()}var H=350,U,W=!1;function G(e){x.value=e,W=!0,clearTimeout(U),U=setTimeout(()=>{k.value||X(),q(K())},H)}var K=()=>({id:g,sdl:x.value,base:b.value,created:v});async function q(e){e.sdl===y.value?.sdl?await c(`drafts`,e.id):await d(`drafts`,e),x.value===e.sdl&&(W=!1),_.settle(e.id)}r(()=>{W&&_.leave(K())});async function J(e){let t=e.sdl.trim()?await ee(e.sdl):void 0;return{subject:e,changes:t?.__typename===`SchemaDiff`?t.changes:[],faults:t?.__typename===`InvalidSchema`?t.errors:[]}}function Y(e){e.subject===E.value&&(w.value=``,O.value=e)}async function X(){let e=E.value;S.value=e.sdl;try{Y(await J(e))}catch(t){e===E.value&&(w.value=o(t))}}function Z(){let{sdl:e=``,version:t=0}=y.value??{};return{sdl:t===0?A:e,base:t}}async function i(){V(Z()),_.settle(g),await c(`drafts`,g)}async function $({sdl:e,base:t}){V({sdl:e,base:t}),W=!0,await q(K())}function ae(e){let t=E.value;return{name:`Undo`,act:()=>void $(e),applies:()=>E.value===t}}var oe=e=>$({sdl:e,base:b.value});export{G as C,C as S,$ as _,ne as a,E as b,R as c,M as d,j as f,J as g,k as h,b as i,D as l,L as loadSchema,B as m,y as n,i as o,P as p,oe as propose,ie as r,re as s,A as t,x as text,w as trouble,N as u,S as v,ae as w,z as x,Y as y};