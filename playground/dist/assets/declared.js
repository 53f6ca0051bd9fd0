import{Cn as d,_n as i,ct as c,dr as e,dt as t,gn as a,hn as o,nt as s,pr as n,tr as l,ur as u}from"./app.js";import{t as r}from"./drafts.js";import{t as f}from"./codemirror.js";import{yt as p}from"./Query.js";var ee=55296;function m(e){let t=p(e.join(`
`))?.definitions;if(!t)return;let n=new Map(t.map(e=>[e.loc?.startToken.line,`${e.kind} ${`name`in e?e.name?.value:``}`])),r=``;return e.map((e,t)=>(r=n.get(t+1)??r,`${r}
${e}`))}function h(e){let t=0;for(let[n]of e.join().matchAll(/[{}()]/g))if((t+=`{(`.includes(n)?1:-1)<0)return!1;return t===0}function g(e){let t=[];for(let n of e.toSorted((e,t)=>e.from-t.from||e.to-t.to)){let e=t.at(-1);e&&(n.from<e.to||n.from===e.from&&n.to===e.to)?(e.to=Math.max(e.to,n.to),e.hunks.push(n)):t.push({from:n.from,to:n.to,hunks:[n]})}return t}var _=(e,t,n)=>[`<<<<<<< your draft`,...e,`=======`,...t,`>>>>>>> ${n}`],v=new r(`schema`),y,b=n(void 0),x=n(0),S=n(``),C=n(``),w=n(0),T=n(``),E=e(()=>b.value?.version),D=e(()=>({sdl:S.value,base:x.value,version:E.value})),O=e(()=>b.value!==void 0&&x.value!==b.value.version),k=n(void 0),A=e(()=>k.value?.subject===D.value?k.value:void 0),te=e(()=>O.value?[]:k.value?.changes??[]),ne=e(()=>k.value?.faults??[]),j=`# Types with @collection are stored. Vivarium makes their queries, filters and mutations.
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
`,M=({coordinate:e,description:t})=>`${e} ${t}`,N=()=>b.value?.version===0&&S.value===`# Types with @collection are stored. Vivarium makes their queries, filters and mutations.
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
`,P=()=>S.value!==(b.value?.sdl??``);async function F(){y=await o(),G&&q();let[e]=v.read()?[]:await s(`drafts`);e&&(v.write(e),await c(`drafts`,e.id));let t=v.read();return t?.created===void 0||t.created===y?t:void 0}var I=0;async function L(){I+=1;let e=I,t=await a();e!==I&&b.value||(b.value=t)}async function R(){try{await L();let e=await F();T.value=``;let t=e&&e.sdl!==b.value?.sdl?e:Z();G||V(t)?X():H(t)}catch(e){T.value=l(e)}}async function re(){T.value&&(w.value>0?await z():await R())}async function z(){let e=b.value;try{await L()}catch(e){T.value=l(e);return}let t=S.value===e?.sdl&&x.value===e.version;O.value&&(t||!P())?Q():await X()}async function ie(e){I+=1,u(()=>{b.value=e,x.value=e.version,k.value=void 0}),q(),await X()}async function B(){let[e]=await Promise.all([d(),L()]);if(!p(S.value))throw Error(`Fix the syntax errors in the text first.`);let{sdl:t,version:n}=b.value,r=function(e,t){let n=e=>e.split(/\r?\n/);if(e.common===void 0)return{text:_([e.mine],[e.theirs],t).join(`
`),conflicts:1};let r=n(e.common),i=[`mine`,`theirs`].flatMap(t=>function(e,t,n){let r=[{side:e,from:0,to:t.length,lines:n}],i=m(t),a=m(n);if(!i||!a)return r;let o=new Map([...new Set([...i,...a])].map((e,t)=>[e,String.fromCharCode(t)]));if(o.size>ee)return r;let s=e=>e.map(e=>o.get(e)).join(``);return f(s(i),s(a)).map(({fromA:t,toA:r,fromB:i,toB:a})=>({side:e,from:t,to:r,lines:n.slice(i,a)}))}(t,r,n(e[t]))),a=[],o=0,s=0;for(let{from:e,to:n,hunks:c}of g(i)){let i=t=>c.filter(e=>e.side===t).reduceRight((t,n)=>t.toSpliced(n.from-e,n.to-n.from,...n.lines),r.slice(e,n)),l=i(`mine`),u=i(`theirs`);a.push(r.slice(s,e)),s=n,c.length===1?a.push(c[0]?.lines??[]):JSON.stringify(l)===JSON.stringify(u)?a.push(l):e===n&&[l,u].every(h)?a.push(u,l):(a.push(_(l,u,t)),o+=1)}return{text:[...a.flat(),...r.slice(s)].join(`
`),conflicts:o}}({common:x.value===0?``:e.find(e=>e.version===x.value)?.sdl,mine:S.value,theirs:t},`version ${n}`);return $({sdl:r.text,base:n}),r.conflicts}var V=e=>w.value>0&&e.sdl===S.value&&e.base===x.value;function H(e){clearTimeout(W),G=!1,u(()=>{S.value=e.sdl,x.value=e.base,w.value+=1}),X()}var U=350,W,G=!1;function K(e){S.value=e,G=!0,clearTimeout(W),W=setTimeout(()=>{A.value||X(),q()},U)}function q(){v.write(P()?{sdl:S.value,base:x.value,created:y}:void 0),G=!1}t(()=>G&&q());async function J(e){let t=e.sdl.trim()?await i(e.sdl):void 0;return{subject:e,changes:t?.__typename===`SchemaDiff`?t.changes:[],faults:t?.__typename===`InvalidSchema`?t.errors:[]}}function Y(e){e.subject===D.value&&(T.value=``,k.value=e)}async function X(){let e=D.value;C.value=e.sdl;try{Y(await J(e))}catch(t){e===D.value&&(T.value=l(t))}}function Z(){let{sdl:e=``,version:t=0}=b.value??{};return{sdl:t===0?j:e,base:t}}function Q(){H(Z()),v.write(void 0)}function $({sdl:e,base:t}){H({sdl:e,base:t}),q()}function ae(e){let t=D.value;return{name:`Undo`,act:()=>$(e),applies:()=>D.value===t}}var oe=e=>$({sdl:e,base:x.value});export{K as C,w as S,$ as _,te as a,D as b,z as c,N as d,M as f,J as g,A as h,x as i,O as l,R as loadSchema,B as m,b as n,Q as o,F as p,oe as propose,re as r,ne as s,j as t,S as text,T as trouble,P as u,C as v,ae as w,ie as x,Y as y};