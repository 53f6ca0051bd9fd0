import{$n as e,Un as i,Xn as a,Z,Zn as t,at as n,cn as o,hn as s,it as r,ln as l,nt as u,rt as d,sn as f}from"./app.js";import{t as ee}from"./codemirror.js";var te=55296;function p(e){let t=0;for(let[n]of e.join().matchAll(/[{}()]/g))if((t+=`{(`.includes(n)?1:-1)<0)return!1;return t===0}function m(e){let t=[];for(let n of e.toSorted((e,t)=>e.from-t.from||e.to-t.to)){let e=t.at(-1);e&&(n.from<e.to||n.from===e.from&&n.to===e.to)?(e.to=Math.max(e.to,n.to),e.hunks.push(n)):t.push({from:n.from,to:n.to,hunks:[n]})}return t}var h=(e,t,n)=>[`<<<<<<< your draft`,...e,`=======`,...t,`>>>>>>> ${n}`],g=`schema`,_=new r(`localStorage`,`drafts`),v,y=e(void 0),b=e(0),x=e(``),S=e(``),C=e(0),w=e(``),T=t(()=>y.value?.version),E=t(()=>({sdl:x.value,base:b.value,version:T.value})),D=t(()=>y.value!==void 0&&b.value!==y.value.version),O=e(void 0),k=t(()=>O.value?.subject===E.value?O.value:void 0),ne=t(()=>D.value?[]:O.value?.changes??[]),A=t(()=>O.value?.faults??[]),j=`# Types with @collection are stored. Vivarium makes their queries, filters and mutations.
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
`,M=({coordinate:e,description:t})=>`${e} ${t}`,N=()=>y.value?.version===0&&x.value===`# Types with @collection are stored. Vivarium makes their queries, filters and mutations.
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
`,P=()=>x.value!==(y.value?.sdl??``);async function F(){G&&await q(K()),v=await f();for(let e of _.left())await q(e);let e=(await Z(`drafts`)).find(e=>e.id===g);return e?.created===void 0||e.created===v?e:void 0}var I=0;async function L(){I+=1;let e=I,t=await o();e!==I&&y.value||(y.value=t)}async function R(){try{await L();let e=await F();if(w.value=``,G)return void X();U(e&&e.sdl!==y.value?.sdl?e:c())}catch(e){w.value=i(e)}}async function z(){w.value&&(C.value>0?await B():await R())}async function B(){let e=y.value;try{await L()}catch(e){w.value=i(e);return}let t=x.value===e?.sdl&&b.value===e.version;D.value&&(t||!P())?await Q():await X()}async function V(e){I+=1,a(()=>{y.value=e,b.value=e.version,O.value=void 0}),await Promise.all([q(K()),X()])}async function H(){let[e]=await Promise.all([s(),L()]),{sdl:t,version:n}=y.value,r=function(e,t){let n=e=>e.split(/\r?\n/);if(e.common===void 0)return{text:h([e.mine],[e.theirs],t).join(`
`),conflicts:1};let r=n(e.common),i=[`mine`,`theirs`].flatMap(t=>function(e,t,n){let r=new Map([...new Set([...t,...n])].map((e,t)=>[e,String.fromCharCode(t)]));if(r.size>te)return[{side:e,from:0,to:t.length,lines:n}];let i=e=>e.map(e=>r.get(e)).join(``);return ee(i(t),i(n)).map(({fromA:t,toA:r,fromB:i,toB:a})=>({side:e,from:t,to:r,lines:n.slice(i,a)}))}(t,r,n(e[t]))),a=[],o=0,s=0;for(let{from:e,to:n,hunks:Z}of m(i)){let i=t=>Z.filter(e=>e.side===t).reduceRight((t,n)=>t.toSpliced(n.from-e,n.to-n.from,...n.lines),r.slice(e,n)),l=i(`mine`),u=i(`theirs`);a.push(r.slice(s,e)),s=n,Z.length===1?a.push(Z[0]?.lines??[]):JSON.stringify(l)===JSON.stringify(u)?a.push(l):e===n&&[l,u].every(p)?a.push(u,l):(a.push(h(l,u,t)),o+=1)}return{text:[...a.flat(),...r.slice(s)].join(`
`),conflicts:o}}({common:b.value===0?``:e.find(e=>e.version===b.value)?.sdl,mine:x.value,theirs:t},`version ${n}`);return await $({sdl:r.text,base:n}),r.conflicts}function U(e){clearTimeout(W),G=!1,a(()=>{x.value=e.sdl,b.value=e.base,C.value+=1}),X()}var re=350,W,G=!1;function ie(e){x.value=e,G=!0,clearTimeout(W),W=setTimeout(()=>{k.value||X(),q(K())},re)}var K=()=>({id:g,sdl:x.value,base:b.value,created:v});async function q(e){e.sdl===y.value?.sdl?await d(`drafts`,e.id):await u(`drafts`,e),x.value===e.sdl&&(G=!1),_.settle(e.id)}n(()=>{G&&_.leave(K())});async function J(e){let t=e.sdl.trim()?await l(e.sdl):void 0;return{subject:e,changes:t?.__typename===`SchemaDiff`?t.changes:[],faults:t?.__typename===`InvalidSchema`?t.errors:[]}}function Y(e){e.subject===E.value&&(w.value=``,O.value=e)}async function X(){let e=E.value;S.value=e.sdl;try{Y(await J(e))}catch(t){e===E.value&&(w.value=i(t))}}function c(){let{sdl:e=``,version:t=0}=y.value??{};return{sdl:t===0?j:e,base:t}}async function Q(){U(c()),_.settle(g),await d(`drafts`,g)}async function $({sdl:e,base:t}){U({sdl:e,base:t}),G=!0,await q(K())}var ae=e=>$({sdl:e,base:b.value});export{ie as C,C as S,$ as _,ne as a,E as b,B as c,N as d,M as f,J as g,k as h,b as i,D as l,R as loadSchema,H as m,y as n,Q as o,F as p,ae as propose,z as r,A as s,j as t,x as text,w as trouble,P as u,S as v,V as x,Y as y};