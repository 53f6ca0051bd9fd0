// The package has its types in comments.
declare module 'apollo-upload-client/UploadHttpLink.mjs' {
  import { HttpLink } from '@apollo/client';
  export default HttpLink;
}
