export default {
  // Blocks without a language are commands and diagrams, so don't guess one.
  configureHljs: hljs => hljs.configure({ languages: [] }),
}
