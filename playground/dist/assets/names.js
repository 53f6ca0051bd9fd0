import{Sn as e,bn as t,er as n}from"./app.js";var r=async()=>t((await e(`/admin/sql`)).json());async function i({sql:r,readOnly:i,requestId:a,signal:o}){let s=await e(`/admin/sql`,{method:`POST`,view:n,signal:o,headers:{"content-type":`application/json`,"x-request-id":a},body:JSON.stringify({sql:r,readOnly:i})});return t(s.json())}var a=new Set(`all analyse analyze and any array as asc asymmetric authorization between bigint binary bit boolean both case cast
  char character check coalesce collate collation column concurrently constraint create cross current_catalog
  current_date current_role current_schema current_time current_timestamp current_user dec decimal default deferrable
  desc distinct do else end except exists extract false fetch float for foreign freeze from full grant greatest group
  grouping having ilike in initially inner inout int integer intersect interval into is isnull join lateral leading
  least left like limit localtime localtimestamp national natural nchar none normalize not notnull null nullif numeric
  offset on only or order out outer overlaps overlay placing position precision primary real references returning right
  row select session_user setof similar smallint some substring symmetric table tablesample then time timestamp to
  trailing treat trim true union unique user using values varchar variadic verbose when where window with`.split(/\s+/)),o=e=>/^[a-z_][a-z0-9_]*$/.test(e)&&!a.has(e)?e:`"${e.replaceAll(`"`,`""`)}"`,s=e=>`'${e.replaceAll(`'`,`''`)}'`;export{r as i,s as n,i as r,o as t};