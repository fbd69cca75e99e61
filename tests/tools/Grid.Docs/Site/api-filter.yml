# DocFX also applies its default rules, which exclude the members that are hidden from IntelliSense.
apiRules:
  - exclude:
      uidRegex: ^OrleansCodeGen
  - exclude:
      uidRegex: ^System\.(Object|ValueType|Exception|Attribute)\.
