using System.Collections.Concurrent;
using System.Globalization;
using System.Reflection;

namespace Grid.Silo.Hosting;

/// <summary>Validates settings against their <see cref="SettingAttribute"/>.</summary>
internal static class SettingRules
{
    /// <summary>Cached because creating the attributes makes the runtime compile a stub for each of their setters.</summary>
    private static readonly ConcurrentDictionary<Type, (PropertyInfo Property, SettingAttribute Rule)[]> Rules = new();

    /// <summary>Returns one sentence for each invalid setting, including its key.</summary>
    public static List<string> Check(string section, object settings)
    {
        List<string> faults = [];
        foreach ((PropertyInfo property, SettingAttribute rule) in RulesOf(settings.GetType()))
        {
            if (Problem(property.GetValue(settings), rule, settings) is { } problem)
                faults.Add($"{section}:{property.Name} is {problem}{(rule.Remedy.Length > 0 ? $" {rule.Remedy}" : "")}");
        }

        return faults;
    }

    /// <summary>Returns an error for each setting that differs in <paramref name="next"/> but is fixed at startup.</summary>
    public static IEnumerable<string> CheckFixed<T>(string section, T current, T next)
        where T : class
    {
        foreach ((PropertyInfo property, SettingAttribute rule) in RulesOf(typeof(T)))
        {
            if (rule.FixedBecause.Length > 0 && !Equals(property.GetValue(current), property.GetValue(next)))
                yield return $"{section}:{property.Name} cannot be changed while the silo is running: {rule.FixedBecause}.";
        }
    }

    private static (PropertyInfo Property, SettingAttribute Rule)[] RulesOf(Type settings) => Rules.GetOrAdd(settings, static type =>
        [.. type.GetProperties().SelectMany(static property => property.GetCustomAttributes<SettingAttribute>().Select(rule => (property, rule)))]);

    private static string? Problem(object? value, SettingAttribute rule, object settings) => value switch
    {
        int number => OutOfRange(number, rule, settings),
        long number => OutOfRange(number, rule, settings),
        string text when rule.Required && string.IsNullOrWhiteSpace(text) => "empty.",
        string text when rule.Amount && MemoryAmount.Parse(text, long.MaxValue) is null => $"'{text}'; {MemoryAmount.Expected} is expected.",
        Enum name when !Enum.IsDefined(name.GetType(), name) => $"{name:d}; it can be {string.Join(" or ", Enum.GetNames(name.GetType()))}.",
        _ => null,
    };

    private static string? OutOfRange(long value, SettingAttribute rule, object settings)
    {
        if (value == 0 && rule.OrZero)
            return null;
        long least = Math.Max(rule.Least, rule.NotBelow.Length > 0 ? Number(settings, rule.NotBelow) : long.MinValue);
        long most = Math.Min(rule.Most, rule.NotAbove.Length > 0 ? Number(settings, rule.NotAbove) : long.MaxValue);
        if (value >= least && value <= most)
            return null;
        string range = most == long.MaxValue ? $"{least} or more" : $"{least} to {most}";
        string hint = (rule.NotBelow.Length > 0 ? $" (not less than {rule.NotBelow})" : "")
            + (rule.NotAbove.Length > 0 ? $" (not more than {rule.NotAbove})" : "")
            + (rule.OrZero ? " (or 0)" : "");
        return $"{value}; it must be {range}{hint}.";
    }

    /// <summary>A lookup by name would move the property ahead of the profile in the order in which the binder sets them.</summary>
    private static long Number(object settings, string name) => Convert.ToInt64(
        settings.GetType().GetProperties().Single(property => property.Name == name).GetValue(settings), CultureInfo.InvariantCulture);
}
