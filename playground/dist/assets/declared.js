import{$n as s,Kn as i,ct as e,dn as d,er as t,et as a,fn as o,nr as n,ot as c,un as l,vn as u}from"./app.js";import{t as r}from"./drafts.js";import{t as ee}from"./codemirror.js";var te=55296,ne=/^\s*(?:extend\s+)?(?:type|enum|input|interface|union)\s+\w+/;function f(e){let t=``;return e.map(e=>(t=ne.exec(e)?.[0].trim()??t,`${t}
${e}`))}function p(e){let t=0;for(let[n]of e.join().matchAll(/[{}()]/g))if((t+=`{(`.includes(n)?1:-1)<0)return!1;return t===0}function m(e){let t=[];for(let n of e.toSorted((e,t)=>e.from-t.from||e.to-t.to)){let e=t.at(-1);e&&(n.from<e.to||n.from===e.from&&n.to===e.to)?(e.to=Math.max(e.to,n.to),e.hunks.push(n)):t.push({from:n.from,to:n.to,hunks:[n]})}return t}var h=(e,t,n)=>[`<<<<<<< your draft`,...e,`=======`,...t,`>>>>>>> ${n}`],g=new r(`schema`),_,v=n(void 0),y=n(0),b=n(``),x=n(``),S=n(0),C=n(``),w=t(()=>v.value?.version),T=t(()=>({sdl:b.value,base:y.value,version:w.value})),E=t(()=>v.value!==void 0&&y.value!==v.value.version),D=n(void 0),O=t(()=>D.value?.subject===T.value?D.value:void 0),k=t(()=>E.value?[]:D.value?.changes??[]),A=t(()=>D.value?.faults??[]),j=`# Types with @collection are stored. Vivarium makes their queries, filters and mutations.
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
`,M=({coordinate:e,description:t})=>`${e} ${t}`,N=()=>v.value?.version===0&&b.value===`# Types with @collection are stored. Vivarium makes their queries, filters and mutations.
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
`,P=()=>b.value!==(v.value?.sdl??``);async function F(){_=await l(),K&&q();let[e]=g.read()?[]:await a(`drafts`);e&&(g.write(e),await c(`drafts`,e.id));let t=g.read();return t?.created===void 0||t.created===_?t:void 0}var I=0;async function L(){I+=1;let e=I,t=await d();e!==I&&v.value||(v.value=t)}async function R(){try{await L();let e=await F();if(C.value=``,K)return void X();U(e&&e.sdl!==v.value?.sdl?e:Z())}catch(e){C.value=i(e)}}async function z(){C.value&&(S.value>0?await B():await R())}async function B(){let e=v.value;try{await L()}catch(e){C.value=i(e);return}let t=b.value===e?.sdl&&y.value===e.version;E.value&&(t||!P())?Q():await X()}async function V(e){I+=1,s(()=>{v.value=e,y.value=e.version,D.value=void 0}),q(),await X()}async function H(){let[e]=await Promise.all([u(),L()]),{sdl:t,version:n}=v.value,r=function(e,t){let n=e=>e.split(/\r?\n/);if(e.common===void 0)return{text:h([e.mine],[e.theirs],t).join(`
`),conflicts:1};let r=n(e.common),i=[`mine`,`theirs`].flatMap(t=>function(e,t,n){let r=f(t),i=f(n),a=new Map([...new Set([...r,...i])].map((e,t)=>[e,String.fromCharCode(t)]));if(a.size>te)return[{side:e,from:0,to:t.length,lines:n}];let o=e=>e.map(e=>a.get(e)).join(``);return ee(o(r),o(i)).map(({fromA:t,toA:r,fromB:i,toB:a})=>({side:e,from:t,to:r,lines:n.slice(i,a)}))}(t,r,n(e[t]))),a=[],o=0,s=0;for(let{from:e,to:n,hunks:c}of m(i)){let i=t=>c.filter(e=>e.side===t).reduceRight((t,n)=>t.toSpliced(n.from-e,n.to-n.from,...n.lines),r.slice(e,n)),l=i(`mine`),u=i(`theirs`);a.push(r.slice(s,e)),s=n,c.length===1?a.push(c[0]?.lines??[]):JSON.stringify(l)===JSON.stringify(u)?a.push(l):e===n&&[l,u].every(p)?a.push(u,l):(a.push(h(l,u,t)),o+=1)}return{text:[...a.flat(),...r.slice(s)].join(`
`),conflicts:o}}({common:y.value===0?``:e.find(e=>e.version===y.value)?.sdl,mine:b.value,theirs:t},`version ${n}`);return $({sdl:r.text,base:n}),r.conflicts}function U(e){clearTimeout(G),K=!1,s(()=>{b.value=e.sdl,y.value=e.base,S.value+=1}),X()}var W=350,G,K=!1;function re(e){b.value=e,K=!0,clearTimeout(G),G=setTimeout(()=>{O.value||X(),q()},W)}function q(){g.write(P()?{sdl:b.value,base:y.value,created:_}:void 0),K=!1}e(()=>K&&q());async function J(e){let t=e.sdl.trim()?await o(e.sdl):void 0;return{subject:e,changes:t?.__typename===`SchemaDiff`?t.changes:[],faults:t?.__typename===`InvalidSchema`?t.errors:[]}}function Y(e){e.subject===T.value&&(C.value=``,D.value=e)}async function X(){let e=T.value;x.value=e.sdl;try{Y(await J(e))}catch(t){e===T.value&&(C.value=i(t))}}function Z(){let{sdl:e=``,version:t=0}=v.value??{};return{sdl:t===0?j:e,base:t}}function Q(){U(Z()),g.write(void 0)}function $({sdl:e,base:t}){U({sdl:e,base:t}),q()}function ie(e){let t=T.value;return{name:`Undo`,act:()=>$(e),applies:()=>T.value===t}}var ae=e=>$({sdl:e,base:y.value});export{re as C,S,$ as _,k as a,T as b,B as c,N as d,M as f,J as g,O as h,y as i,E as l,R as loadSchema,H as m,v as n,Q as o,F as p,ae as propose,z as r,A as s,j as t,b as text,C as trouble,P as u,x as v,ie as w,V as x,Y as y};