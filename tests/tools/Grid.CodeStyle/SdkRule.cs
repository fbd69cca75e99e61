using System.Collections.Immutable;
using System.Reflection;
using System.Runtime.Loader;
using Microsoft.CodeAnalysis;
using Microsoft.CodeAnalysis.Diagnostics;

namespace Grid.CodeStyle;

/// <summary>
/// Runs the SDK's analyzer for one code style rule. The compiler would otherwise run every code style analyzer, even for a rule that is
/// off, and the one that suggests <c>var</c> creates a new compilation for each deconstruction.
/// </summary>
public abstract class SdkRule : DiagnosticAnalyzer
{
    private static readonly DiagnosticAnalyzer[] SdkAnalyzers = LoadSdkAnalyzers();

    private readonly DiagnosticAnalyzer _analyzer;

    /// <summary>Selects the analyzer for the rule that the derived class is named after.</summary>
    protected SdkRule() =>
        _analyzer = SdkAnalyzers.Single(analyzer => analyzer.SupportedDiagnostics.Any(rule => rule.Id == GetType().Name));

    public override ImmutableArray<DiagnosticDescriptor> SupportedDiagnostics => _analyzer.SupportedDiagnostics;

    public override void Initialize(AnalysisContext context) => _analyzer.Initialize(context);

    private static DiagnosticAnalyzer[] LoadSdkAnalyzers()
    {
        Assembly own = typeof(SdkRule).Assembly;
        string folder = own.GetCustomAttributes<AssemblyMetadataAttribute>().Single(static item => item.Key == "SdkFolder").Value!;
        AssemblyLoadContext context = AssemblyLoadContext.GetLoadContext(own)!;
        context.LoadFromAssemblyPath(Path.GetFullPath("Microsoft.CodeAnalysis.CodeStyle.dll", folder));
        return
        [
            .. context.LoadFromAssemblyPath(Path.GetFullPath("Microsoft.CodeAnalysis.CSharp.CodeStyle.dll", folder)).GetTypes()
                .Where(static type => type.IsDefined(typeof(DiagnosticAnalyzerAttribute), inherit: false))
                .Select(static type => (DiagnosticAnalyzer)Activator.CreateInstance(type)!),
        ];
    }
}
