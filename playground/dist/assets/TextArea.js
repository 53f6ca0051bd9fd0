import{Mt as e,wt as t}from"./app.js";function n(){return e(`span`,{class:`lock`,role:`img`,"aria-label":`encrypted`,children:e(t,{path:`M5 9h10v7H5zM7 9V7a3 3 0 0 1 6 0v2`,size:14})})}var r=8;function i(e,t){if(!e.includes(`\r`))return t;let n=e.match(/\r\n|./gs)??[],r=e.replace(/\r\n?/g,`
`),i=Math.min(r.length,t.length),a=0;for(;a<i&&r[a]===t[a];)a+=1;let o=0;for(;a+o<i&&r.at(-1-o)===t.at(-1-o);)o+=1;let s=t.slice(a,t.length-o).replaceAll(`
`,e.includes(`\r
`)?`\r
`:`
`);return[...n.slice(0,a),s,...n.slice(n.length-o)].join(``)}function a({onText:t,...n}){let{value:a}=n;return e(`textarea`,{...n,class:`text ${n.class??``}`,rows:Math.min(r,a.split(`
`).length),onInput:e=>t(i(a,e.currentTarget.value))})}export{i as n,n as r,a as t};