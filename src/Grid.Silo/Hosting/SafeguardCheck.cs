using Grid.Client;
using Grid.Client.Hosting;
using Microsoft.Extensions.Configuration;

namespace Grid.Silo.Hosting;

/// <summary>Finds the keys that have no effect, although they ask for more durability or security than the silo would have.</summary>
/// <remarks>
/// Such a key is misspelled, is in the wrong section, or needs another one. The check never applies a value. It accepts any key whose
/// request is met, so an application can copy its own keys to the options in code. An application shares the
/// <c>Security</c> section and plain variables with Grid. There, a key that only resembles one of Grid's causes a warning.
/// </remarks>
internal sealed class SafeguardCheck(IConfiguration configuration)
{
    private const int LongNameLength = 9;
    private const string GridSection = GridConstants.ConfigurationSection;
    private const string SharedSecurity = GridSecurityOptions.Section;
    private const string ExclusiveSecurity = SecuritySection.Exclusive;

    private static readonly string[] Sections = [GridSection, SiloSection.Section, SharedSecurity, ExclusiveSecurity];

    /// <summary>Whether all keys are meant for Grid. An application can have its own keys, even in Grid's sections.</summary>
    public bool OwnsAllKeys { get; init; }

    public IReadOnlyList<Safeguard> Safeguards { get; init; } = Safeguard.Common;

    /// <summary>Further entries that are not part of the configuration, such as environment variables without the prefix.</summary>
    public IEnumerable<(string Source, string Key, string Value)> Unread { get; init; } = [];

    /// <summary>In an application, a short name is more likely to be one of its own keys.</summary>
    private int MinAbbreviationLength => OwnsAllKeys ? 4 : 7;

    /// <summary>The section from which the silo reads its security settings.</summary>
    private string Security => OwnsAllKeys ? SharedSecurity : SecuritySection.NameIn(configuration);

    private bool OwnsSecurityKeys => OwnsAllKeys || Security == ExclusiveSecurity;

    /// <summary>Returns one message that lists those keys, or null if the silo may run. It omits their values.</summary>
    public string? Check(AppliedSettings applied)
    {
        IEnumerable<string> configured = FindProblems(applied).Where(static one => one.IsFatal).Select(static one => one.Message);
        IEnumerable<string> unread =
            from entry in Unread
            from safeguard in Safeguards
            where entry.Value.Length > 0 && IsSame(entry.Key, safeguard.Key) && safeguard.AsksForMore(entry.Value, applied) is true
            select $"{entry.Source} has no effect. Set {safeguard.Key} instead.";
        string list = string.Concat(configured.Concat(unread).Select(static one => $"{Environment.NewLine}    - {one}"));
        return list.Length == 0 ? null : $"The silo would run with less durability or security than its settings ask for:{list}";
    }

    /// <summary>Returns a warning for each key that is either a mistake or the application's own.</summary>
    public IEnumerable<string> FindNearMisses(AppliedSettings applied) =>
        FindProblems(applied).Where(static one => !one.IsFatal).Select(static one => one.Message);

    private static bool IsSame(string first, string second) => first.Equals(second, StringComparison.OrdinalIgnoreCase);

    private static bool IsCommentedOut(string path) => path.Split(':') is var parts
        && (parts[0] is ['/' or '#' or '_', ..] || parts[^1] is ['/' or '#' or '_', ..]);

    private static string LettersOf(string text) => string.Concat(text.Where(char.IsLetterOrDigit));

    private static bool IsSecuritySetting(string name) =>
        Array.Exists(typeof(GridSecurityOptions).GetProperties(), property => IsSame(property.Name, name));

    private static bool IsInOwnSection(string path) => path.Split(':') is [var section, _, ..]
        && (IsSame(section, SiloSection.Section) || EditDistance.IsNear(section, GridSection) || IsNearExclusive(section));

    private static bool IsNearExclusive(string section) => EditDistance.IsNear(section, ExclusiveSecurity);

    private IEnumerable<Problem> FindProblems(AppliedSettings applied) =>
        from section in configuration.GetChildren()
        where OwnsAllKeys || section.Value is not null || Array.Exists(Sections, name => EditDistance.IsNear(section.Key, name))
        from entry in section.AsEnumerable()
        where !string.IsNullOrWhiteSpace(entry.Value) && !IsCommentedOut(entry.Key)
        let problem = FindProblem(entry.Key, entry.Value!.Trim(), applied)
        where problem is not null
        select problem;

    private Problem? FindProblem(string path, string value, AppliedSettings applied)
    {
        string[] parts = path.Split(':');
        string security = Security;
        IEnumerable<Safeguard> candidates = Safeguards.Select(one => one.Section == SharedSecurity ? one with { Section = security } : one);
        if (parts is [_, _, .. { Length: > 0 } keyspace, _])
            candidates = candidates.Append(Safeguard.OfKeyspace(string.Join(':', keyspace)));
        foreach (Safeguard safeguard in candidates)
        {
            if (IsSame(path, safeguard.Key))
            {
                if (safeguard.CanBeInactive && safeguard.AsksForMore(value, applied) is not false)
                    return new($"{path} has no effect by itself. Set it in code, or remove it.");
            }
            else if (Resembles(path, safeguard) && safeguard.AsksForMore(value, applied) is true)
            {
                return OwnsAllKeys || IsInOwnSection(path)
                    ? new($"{path} is not a Grid setting. Change it to {safeguard.Key}, or rename it if it has another purpose.")
                    : new($"Grid ignores {path}. If it is meant for Grid, change it to {safeguard.Key}.", IsFatal: false);
            }
        }

        if (!applied.LacksEncryption || !AsksForEncryption(path, value))
            return null;
        return OwnsSecurityKeys || (parts is [_, var name] && Safeguard.NeedsCertificateExactly(name, value))
            ? new($"{path} is set, but nothing is encrypted. Set {security}:Certificate, or set {security}:AllowInsecure to true.")
            : new($"Grid ignores {path}, and nothing is encrypted. If it is meant for Grid, set {security}:Certificate.", IsFatal: false);
    }

    private bool AsksForEncryption(string path, string value)
    {
        if (path.Split(':') is not [var section, var name, ..] || !IsSame(section, Security))
            return false;
        return Safeguard.NeedsCertificate(name, value)
            || (OwnsSecurityKeys && (IsSame(name, nameof(GridSecurityOptions.Key)) || !IsSecuritySetting(name)));
    }

    private bool Resembles(string path, Safeguard safeguard)
    {
        string section = ConfigurationPath.GetParentPath(path) ?? "";
        bool hasOtherSeparators = IsSame(LettersOf(path), LettersOf(safeguard.Key));
        bool isNested = safeguard.Section == GridSection && IsSame(section, safeguard.Key);
        return hasOtherSeparators || isNested
            || (CanBeSection(section, safeguard) && CanBeName(LettersOf(ConfigurationPath.GetSectionKey(path)), safeguard));
    }

    /// <summary>In an application, the environment variables of <c>grid serve</c> appear below the <c>Grid</c> section.</summary>
    private bool CanBeSection(string section, Safeguard safeguard) =>
        EditDistance.IsNear(section, safeguard.Section)
        || IsSame(section, $"{GridSection}:{safeguard.Section}")
        || (safeguard.Section == Security && (IsSame(section, SharedSecurity) || IsNearExclusive(section)))
        || (safeguard.IsDistinctive && (OwnsAllKeys || IsSame(section, GridSection) || IsSame(section, SiloSection.Section)));

    private bool CanBeName(string name, Safeguard safeguard)
    {
        string correct = safeguard.Name;

        // Many applications have a Security section with keys such as CertificatePath and Administrators.
        if (safeguard.Section == Security && (!OwnsAllKeys || IsSecuritySetting(name)))
            return EditDistance.IsNear(name, correct) && !IsSame(name, "Administrators");
        bool isAbbreviated = name.Length >= MinAbbreviationLength && correct.StartsWith(name, StringComparison.OrdinalIgnoreCase);
        bool isExtended = name.StartsWith(correct, StringComparison.OrdinalIgnoreCase);
        bool isVariant = correct.Length >= LongNameLength && (isExtended || EditDistance.Between(name, correct) <= 2);
        return EditDistance.IsNear(name, correct) || isAbbreviated || isVariant || (isExtended && OwnsAllKeys);
    }

    private sealed record Problem(string Message, bool IsFatal = true);
}
