using Microsoft.Extensions.Logging;

namespace Grid.Silo.Hosting;

/// <summary>Hides the warnings of one category of Orleans for a part of a silo's life.</summary>
internal static class HiddenWarnings
{
    /// <summary>Adds a rule that differs from the application's own rule for the category only while the condition holds.</summary>
    public static void AddRule(LoggerFilterOptions log, string source, Func<bool> isHidden)
    {
        LoggerFilterRule? own = log.Rules
            .Where(rule => rule.ProviderName is null && source.StartsWith(rule.CategoryName ?? "", StringComparison.OrdinalIgnoreCase))
            .OrderBy(static rule => rule.CategoryName?.Length ?? 0)
            .LastOrDefault();
        log.Rules.Add(new LoggerFilterRule(null, source, own is null ? log.MinLevel : own.LogLevel, (provider, category, level) =>
            !(level == LogLevel.Warning && category == source && isHidden()) && (own?.Filter?.Invoke(provider, category, level) ?? true)));
    }
}
