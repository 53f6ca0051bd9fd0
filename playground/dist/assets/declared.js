import{Cn as i,_n as a,ct as c,dr as d,dt as e,fr as t,gn as o,hn as s,mr as n,nr as l,nt as u}from"./app.js";import{t as r}from"./drafts.js";import{t as f}from"./codemirror.js";import{St as p}from"./Query.js";var ee=55296;function m(e){let t=p(e.join(`
`))?.definitions;if(!t)return;let n=new Map(t.map(e=>[e.loc?.startToken.line,`${e.kind} ${`name`in e?e.name?.value:``}`])),r=``;return e.map((e,t)=>(r=n.get(t+1)??r,`${r}
${e}`))}function te(e){let t=0;for(let[n]of e.join().matchAll(/[{}()]/g))if((t+=`{(`.includes(n)?1:-1)<0)return!1;return t===0}function h(e){let t=[];for(let n of e.toSorted((e,t)=>e.from-t.from||e.to-t.to)){let e=t.at(-1);e&&(n.from<e.to||n.from===e.from&&n.to===e.to)?(e.to=Math.max(e.to,n.to),e.hunks.push(n)):t.push({from:n.from,to:n.to,hunks:[n]})}return t}var g=(e,t,n)=>[`<<<<<<< your draft`,...e,`=======`,...t,`>>>>>>> ${n}`],_=new r(`schema`),v,y=n(void 0),b=n(0),x=n(``),S=n(``),C=n(0),w=n(``),ne=t(()=>y.value?.version),T=t(()=>({sdl:x.value,base:b.value,version:ne.value})),E=t(()=>y.value!==void 0&&b.value!==y.value.version),D=n(void 0),O=t(()=>D.value?.subject===T.value?D.value:void 0),k=t(()=>E.value?[]:D.value?.changes??[]),A=t(()=>D.value?.faults??[]),j=`# Types with @collection are stored. Vivarium makes their queries, filters and mutations.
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
`,P=()=>x.value!==(y.value?.sdl??``);async function F(){v=await s(),K&&q();let[e]=_.read()?[]:await u(`drafts`);e&&(_.write(e),await c(`drafts`,e.id));let t=_.read();return t?.created===void 0||t.created===v?t:void 0}var I=0;async function L(){I+=1;let e=I,t=await o();e!==I&&y.value||(y.value=t)}async function R(){try{await L();let e=await F();w.value=``;let t=e&&e.sdl!==y.value?.sdl?e:Z();K||U(t)?X():W(t)}catch(e){w.value=l(e)}}async function z(){w.value&&(C.value>0?await B():await R())}async function B(){let e=y.value;try{await L()}catch(e){w.value=l(e);return}let t=x.value===e?.sdl&&b.value===e.version;E.value&&(t||!P())?Q():await X()}async function V(e){I+=1,d(()=>{y.value=e,b.value=e.version,D.value=void 0}),q(),await X()}async function H(){let[e]=await Promise.all([i(),L()]);if(!p(x.value))throw Error(`Fix the syntax errors in the text first.`);let{sdl:t,version:n}=y.value,r=function(e,t){let n=e=>e.split(/\r?\n/);if(e.common===void 0)return{text:g([e.mine],[e.theirs],t).join(`
`),conflicts:1};let r=n(e.common),i=[`mine`,`theirs`].flatMap(t=>function(e,t,n){let r=[{side:e,from:0,to:t.length,lines:n}],i=m(t),a=m(n);if(!i||!a)return r;let o=new Map([...new Set([...i,...a])].map((e,t)=>[e,String.fromCharCode(t)]));if(o.size>ee)return r;let s=e=>e.map(e=>o.get(e)).join(``);return f(s(i),s(a)).map(({fromA:t,toA:r,fromB:i,toB:a})=>({side:e,from:t,to:r,lines:n.slice(i,a)}))}(t,r,n(e[t]))),a=[],o=0,s=0;for(let{from:e,to:n,hunks:c}of h(i)){let i=t=>c.filter(e=>e.side===t).reduceRight((t,n)=>t.toSpliced(n.from-e,n.to-n.from,...n.lines),r.slice(e,n)),l=i(`mine`),u=i(`theirs`);a.push(r.slice(s,e)),s=n,c.length===1?a.push(c[0]?.lines??[]):JSON.stringify(l)===JSON.stringify(u)?a.push(l):e===n&&[l,u].every(te)?a.push(u,l):(a.push(g(l,u,t)),o+=1)}return{text:[...a.flat(),...r.slice(s)].join(`
`),conflicts:o}}({common:b.value===0?``:e.find(e=>e.version===b.value)?.sdl,mine:x.value,theirs:t},`version ${n}`);return $({sdl:r.text,base:n}),r.conflicts}var U=e=>C.value>0&&e.sdl===x.value&&e.base===b.value;function W(e){clearTimeout(G),K=!1,d(()=>{x.value=e.sdl,b.value=e.base,C.value+=1}),X()}var re=350,G,K=!1;function ie(e){x.value=e,K=!0,clearTimeout(G),G=setTimeout(()=>{O.value||X(),q()},re)}function q(){_.write(P()?{sdl:x.value,base:b.value,created:v}:void 0),K=!1}e(()=>K&&q());async function J(e){let t=e.sdl.trim()?await a(e.sdl):void 0;return{subject:e,changes:t?.__typename===`SchemaDiff`?t.changes:[],faults:t?.__typename===`InvalidSchema`?t.errors:[]}}function Y(e){e.subject===T.value&&(w.value=``,D.value=e)}async function X(){let e=T.value;S.value=e.sdl;try{Y(await J(e))}catch(t){e===T.value&&(w.value=l(t))}}function Z(){let{sdl:e=``,version:t=0}=y.value??{};return{sdl:t===0?j:e,base:t}}function Q(){W(Z()),_.write(void 0)}function $({sdl:e,base:t}){W({sdl:e,base:t}),q()}function ae(e){let t=T.value;return{name:`Undo`,act:()=>$(e),applies:()=>T.value===t}}var oe=e=>$({sdl:e,base:b.value});export{ie as C,C as S,$ as _,k as a,T as b,B as c,N as d,M as f,J as g,O as h,b as i,E as l,R as loadSchema,H as m,y as n,Q as o,F as p,oe as propose,z as r,A as s,j as t,x as text,w as trouble,P as u,S as v,ae as w,V as x,Y as y};