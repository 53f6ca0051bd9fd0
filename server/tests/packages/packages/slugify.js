import slugify from "slugify";

export default () => [slugify("Grüße aus Köln & Łódź!", { lower: true, strict: true, locale: "de" }), slugify("Привет, мир ♥", "_")];
