import{$n as s,Kn as i,ct as e,dn as d,er as t,et as a,fn as o,nr as n,ot as c,un as l,vn as u}from"./app.js";import{t as r}from"./drafts.js";import{t as f}from"./codemirror.js";var p=55296;function m(e){let t=0;for(let[n]of e.join().matchAll(/[{}()]/g))if((t+=`{(`.includes(n)?1:-1)<0)return!1;return t===0}function h(e){let t=[];for(let n of e.toSorted((e,t)=>e.from-t.from||e.to-t.to)){let e=t.at(-1);e&&(n.from<e.to||n.from===e.from&&n.to===e.to)?(e.to=Math.max(e.to,n.to),e.hunks.push(n)):t.push({from:n.from,to:n.to,hunks:[n]})}return t}var g=(e,t,n)=>[`<<<<<<< your draft`,...e,`=======`,...t,`>>>>>>> ${n}`],_=new r(`schema`),v,y=n(void 0),b=n(0),x=n(``),S=n(``),C=n(0),w=n(``),T=t(()=>y.value?.version),E=t(()=>({sdl:x.value,base:b.value,version:T.value})),D=t(()=>y.value!==void 0&&b.value!==y.value.version),O=n(void 0),k=t(()=>O.value?.subject===E.value?O.value:void 0),ee=t(()=>D.value?[]:O.value?.changes??[]),te=t(()=>O.value?.faults??[]),A=`# Types with @collection are stored. Vivarium makes their queries, filters and mutations.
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
`,N=()=>x.value!==(y.value?.sdl??``);async function P(){v=await l(),G&&q();let[e]=_.read()?[]:await a(`drafts`);e&&(_.write(e),await c(`drafts`,e.id));let t=_.read();return t?.created===void 0||t.created===v?t:void 0}var F=0;async function I(){F+=1;let e=F,t=await d();e!==F&&y.value||(y.value=t)}async function L(){try{await I();let e=await P();if(w.value=``,G)return void X();H(e&&e.sdl!==y.value?.sdl?e:Z())}catch(e){w.value=i(e)}}async function R(){w.value&&(C.value>0?await z():await L())}async function z(){let e=y.value;try{await I()}catch(e){w.value=i(e);return}let t=x.value===e?.sdl&&b.value===e.version;D.value&&(t||!N())?Q():await X()}async function B(e){F+=1,s(()=>{y.value=e,b.value=e.version,O.value=void 0}),q(),await X()}async function V(){let[e]=await Promise.all([u(),I()]),{sdl:t,version:n}=y.value,r=function(e,t){let n=e=>e.split(/\r?\n/);if(e.common===void 0)return{text:g([e.mine],[e.theirs],t).join(`
`),conflicts:1};let r=n(e.common),i=[`mine`,`theirs`].flatMap(t=>function(e,t,n){let r=new Map([...new Set([...t,...n])].map((e,t)=>[e,String.fromCharCode(t)]));if(r.size>p)return[{side:e,from:0,to:t.length,lines:n}];let i=e=>e.map(e=>r.get(e)).join(``);return f(i(t),i(n)).map(({fromA:t,toA:r,fromB:i,toB:a})=>({side:e,from:t,to:r,lines:n.slice(i,a)}))}(t,r,n(e[t]))),a=[],o=0,s=0;for(let{from:e,to:n,hunks:c}of h(i)){let i=t=>c.filter(e=>e.side===t).reduceRight((t,n)=>t.toSpliced(n.from-e,n.to-n.from,...n.lines),r.slice(e,n)),l=i(`mine`),u=i(`theirs`);a.push(r.slice(s,e)),s=n,c.length===1?a.push(c[0]?.lines??[]):JSON.stringify(l)===JSON.stringify(u)?a.push(l):e===n&&[l,u].every(m)?a.push(u,l):(a.push(g(l,u,t)),o+=1)}return{text:[...a.flat(),...r.slice(s)].join(`
`),conflicts:o}}({common:b.value===0?``:e.find(e=>e.version===b.value)?.sdl,mine:x.value,theirs:t},`version ${n}`);return $({sdl:r.text,base:n}),r.conflicts}function H(e){clearTimeout(W),G=!1,s(()=>{x.value=e.sdl,b.value=e.base,C.value+=1}),X()}var U=350,W,G=!1;function K(e){x.value=e,G=!0,clearTimeout(W),W=setTimeout(()=>{k.value||X(),q()},U)}function q(){_.write(N()?{sdl:x.value,base:b.value,created:v}:void 0),G=!1}e(()=>G&&q());async function J(e){let t=e.sdl.trim()?await o(e.sdl):void 0;return{subject:e,changes:t?.__typename===`SchemaDiff`?t.changes:[],faults:t?.__typename===`InvalidSchema`?t.errors:[]}}function Y(e){e.subject===E.value&&(w.value=``,O.value=e)}async function X(){let e=E.value;S.value=e.sdl;try{Y(await J(e))}catch(t){e===E.value&&(w.value=i(t))}}function Z(){let{sdl:e=``,version:t=0}=y.value??{};return{sdl:t===0?A:e,base:t}}function Q(){H(Z()),_.write(void 0)}function $({sdl:e,base:t}){H({sdl:e,base:t}),q()}function ne(e){let t=E.value;return{name:`Undo`,act:()=>$(e),applies:()=>E.value===t}}var re=e=>$({sdl:e,base:b.value});export{K as C,C as S,$ as _,ee as a,E as b,z as c,M as d,j as f,J as g,k as h,b as i,D as l,L as loadSchema,V as m,y as n,Q as o,P as p,re as propose,R as r,te as s,A as t,x as text,w as trouble,N as u,S as v,ne as w,B as x,Y as y};