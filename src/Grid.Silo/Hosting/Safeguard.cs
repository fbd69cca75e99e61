using System.Globalization;
using System.Net;
using Grid.Client;
using Grid.Security.Users;

namespace Grid.Silo.Hosting;

/// <summary>A setting on which the durability or the security of a silo depends.</summary>
/// <param name="Section">The setting's section.</param>
/// <param name="Name">The setting's name.</param>
/// <param name="AsksForMore">Returns whether a value asks for more than the applied settings provide, or null if it is invalid.</param>
internal sealed record Safeguard(string Section, string Name, Func<string, AppliedSettings, bool?> AsksForMore)
{
    private const string GridSection = GridConstants.ConfigurationSection;
    private const string SecuritySection = GridSecurityOptions.Section;

    /// <summary>The safeguards of every kind of host.</summary>
    public static IReadOnlyList<Safeguard> Common { get; } =
    [
        OfGrid(nameof(GridOptions.Profile), static (value, grid) => IsProduction(value) && grid.Profile != GridProfile.Production),
        OfGrid(nameof(GridOptions.DataDirectory), static (_, grid) => grid.DataDirectory.Length == 0),
        OfGrid(nameof(GridOptions.Replicas), static (value, grid) => Test(value, count => count > grid.Replicas)),
        OfGrid(nameof(GridOptions.MinInSync), static (value, grid) => Test(value, count => count > grid.MinInSync)),
        OfGrid(nameof(GridOptions.BootstrapSilos), static (value, grid) => Test(value, count => count > grid.BootstrapSilos)),
        OfGrid(nameof(GridOptions.FlushMs), static (value, grid) =>
            grid.DataDirectory.Length == 0 ? false : Test(value, interval => interval < grid.FlushMs)),
        OfGrid(nameof(GridOptions.RespPersistedWrites), static (value, grid) =>
            bool.TryParse(value, out bool persists) ? persists && !grid.RespPersistedWrites : null),
        new(GridSection, nameof(GridOptions.RecordStorage), static (value, applied) => applied.BypassesStorage(value)),
        new(SiloSection.Section, nameof(SiloSection.Zone), static (_, applied) => applied.Zone is ""),
        new(SiloSection.Section, nameof(SiloSection.Address), static (value, applied) =>
            IsLoopback(value) && applied.Address is { } address && !IPAddress.IsLoopback(address)),
        new(SecuritySection, nameof(GridSecurityOptions.Certificate), static (_, applied) => applied.Security is { HasCertificate: false })
        {
            IsDistinctive = true,
        },
        new(SecuritySection, nameof(GridSecurityOptions.Encryption), static (value, applied) =>
            IsRequired(value) && applied.Security is { Encryption: not GridEncryption.Required }),
        new(SecuritySection, nameof(GridSecurityOptions.Authority), static (value, applied) =>
            IsCertificate(value) && applied.Security is { HasCertificate: true, Authority: "", AuthorityProvider: null }),
        new(SecuritySection, nameof(GridSecurityOptions.Name), static (_, applied) =>
            applied.Security is { HasCertificate: true, Name: "" }),
        new(SecuritySection, nameof(GridSecurityOptions.Administrator), static (_, applied) => applied.Security is { Administrator: "" }),
        new(SecuritySection, nameof(GridSecurityOptions.AdministratorPassword), static (value, applied) =>
            applied.Security is { AdministratorPassword: "" } && PasswordHash.IsHash(value))
        {
            CanBeInactive = true,
        },
        new(SecuritySection, nameof(GridSecurityOptions.TokenAudience), static (value, applied) =>
            applied.Security is { TokenKeys: not "" } security && security.TokenAudience != value),
        new(SecuritySection, nameof(GridSecurityOptions.CredentialsDirectory), static (_, applied) =>
            applied.Security is { CredentialsDirectory: "" }),
    ];

    public string Key => $"{Section}:{Name}";

    /// <summary>Whether the name identifies the setting in Grid's other sections too.</summary>
    public bool IsDistinctive { get; init; }

    /// <summary>Whether the setting can be without effect although it is spelled correctly.</summary>
    public bool CanBeInactive { get; init; }

    /// <summary>Returns whether a key of the <c>Security</c> section has a value that takes effect only with a certificate.</summary>
    public static bool NeedsCertificate(string name, string value) =>
        (EditDistance.IsNear(name, nameof(GridSecurityOptions.Encryption)) && IsRequired(value))
        || (EditDistance.IsNear(name, nameof(GridSecurityOptions.Authority)) && IsCertificate(value));

    /// <summary>Like <see cref="NeedsCertificate"/>, without tolerance for other spellings.</summary>
    public static bool NeedsCertificateExactly(string name, string value) =>
        name.Equals(nameof(GridSecurityOptions.Encryption), StringComparison.OrdinalIgnoreCase)
            ? value.Equals(nameof(GridEncryption.Required), StringComparison.OrdinalIgnoreCase)
            : name.Equals(nameof(GridSecurityOptions.Authority), StringComparison.OrdinalIgnoreCase) && IsCertificate(value);

    /// <summary>Returns the setting that keeps the cache profile from evicting the entries of a keyspace.</summary>
    public static Safeguard OfKeyspace(string keyspace) => new(
        $"{GridSection}:{nameof(GridOptions.Keyspaces)}:{keyspace}",
        nameof(KeyspaceLimits.Eviction),
        (value, applied) => EditDistance.IsNear(value, nameof(KeyspaceEviction.None)) && applied.Grid.EvictsByProfile(keyspace));

    private static Safeguard OfGrid(string name, Func<string, GridOptions, bool?> asksForMore) =>
        new(GridSection, name, (value, applied) => asksForMore(value, applied.Grid)) { IsDistinctive = true };

    private static bool? Test(string value, Func<long, bool> test) =>
        long.TryParse(value, CultureInfo.InvariantCulture, out long number) ? test(number) : null;

    private static bool IsProduction(string value) =>
        value.ToUpperInvariant() is "PROD" or "1" || EditDistance.Between(value, nameof(GridProfile.Production)) <= 2;

    private static bool IsRequired(string value) => EditDistance.IsNear(value, nameof(GridEncryption.Required));

    private static bool IsLoopback(string value) =>
        value == "localhost" || (IPAddress.TryParse(value, out IPAddress? address) && IPAddress.IsLoopback(address));

    /// <summary>An application's own authority is the URL of its identity provider.</summary>
    private static bool IsCertificate(string value) =>
        value.StartsWith("store:", StringComparison.Ordinal) || Path.GetExtension(value) is ".crt" or ".pem" or ".cer";
}
