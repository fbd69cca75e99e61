using Microsoft.CodeAnalysis;
using Microsoft.CodeAnalysis.Diagnostics;

namespace Grid.CodeStyle;

/// <summary>Unnecessary using directives.</summary>
[DiagnosticAnalyzer(LanguageNames.CSharp)]
public sealed class IDE0005 : SdkRule;

/// <summary>Missing accessibility modifiers.</summary>
[DiagnosticAnalyzer(LanguageNames.CSharp)]
public sealed class IDE0040 : SdkRule;

/// <summary>Fields that can be read-only.</summary>
[DiagnosticAnalyzer(LanguageNames.CSharp)]
public sealed class IDE0044 : SdkRule;

/// <summary>Unused private members. The same analyzer reports IDE0052, for members that are never read.</summary>
[DiagnosticAnalyzer(LanguageNames.CSharp)]
public sealed class IDE0051 : SdkRule;

/// <summary>Unused parameters.</summary>
[DiagnosticAnalyzer(LanguageNames.CSharp)]
public sealed class IDE0060 : SdkRule;

/// <summary>Using directives inside a namespace.</summary>
[DiagnosticAnalyzer(LanguageNames.CSharp)]
public sealed class IDE0065 : SdkRule;

/// <summary>Namespaces that are not file-scoped.</summary>
[DiagnosticAnalyzer(LanguageNames.CSharp)]
public sealed class IDE0161 : SdkRule;

/// <summary>Names that break the naming rules.</summary>
[DiagnosticAnalyzer(LanguageNames.CSharp)]
public sealed class IDE1006 : SdkRule;
