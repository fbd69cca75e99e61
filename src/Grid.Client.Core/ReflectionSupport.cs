using System.Diagnostics.CodeAnalysis;

namespace Grid.Client;

/// <summary>Whether the client can inspect an application's types. It cannot in a trimmed program, which includes Native AOT.</summary>
internal static class ReflectionSupport
{
    /// <summary>The <see cref="AppContext"/> switch that, if false, gives an untrimmed program the behavior of a trimmed one.</summary>
    public const string Switch = "Grid.Client.IsReflectionEnabled";

    public const string Reason = "Inspects the members of an application's types, which trimming can remove.";

    public const string QueryReason = "Grid translates and compiles LINQ expressions at run time. Use keys or ScanAsync instead.";

    /// <summary>The trimmer replaces it with false.</summary>
    [FeatureGuard(typeof(RequiresUnreferencedCodeAttribute))]
    [FeatureGuard(typeof(RequiresDynamicCodeAttribute))]
    public static bool IsEnabled { get; } = !AppContext.TryGetSwitch(Switch, out bool isEnabled) || isEnabled;

    /// <summary>Returns the error for work that needs reflection.</summary>
    public static NotSupportedException Refuse(string subject, string remedy) =>
        new($"{subject} needs reflection, which a trimmed or Native AOT program lacks. {remedy}");
}
