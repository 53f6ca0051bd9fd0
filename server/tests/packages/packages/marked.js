import { marked } from "marked";

export default () => marked.parse("# Köln 🌿\n\n*a* **b** `<c>` [d](https://example.com/ä?e=f) www.example.com\n\n| g | h |\n|---|--:|\n| 1 | 2 |\n\n- [x] i\n\n```js\nj < k\n```\n");
