using Grid.Client.Security;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.Options;

namespace Grid.Client.Hosting;

/// <summary>Reads <see cref="GridSecurityOptions"/> from configuration, without the binder, which needs reflection.</summary>
internal static class SecuritySection
{
    /// <summary>The section for an application whose <c>Security</c> section has its own keys.</summary>
    public const string Exclusive = "GridSecurity";

    /// <summary>
    /// The keys that identify a <c>Security</c> section as Grid's, since the application may use that name for something else.
    /// </summary>
    private static readonly string[] Switches =
    [
        nameof(GridSecurityOptions.Certificate), nameof(GridSecurityOptions.User), nameof(GridSecurityOptions.TokenFile),
        nameof(GridSecurityOptions.TokenKeys), nameof(GridSecurityOptions.Administrator), nameof(GridSecurityOptions.AllowInsecure),
        nameof(GridSecurityOptions.CredentialsDirectory),
    ];

    /// <summary>Returns the only section of an application that can have Grid's security settings.</summary>
    public static string NameIn(IConfiguration configuration) =>
        configuration.GetSection(Exclusive).Exists() ? Exclusive : GridSecurityOptions.Section;

    /// <summary>Returns whether the section of <see cref="NameIn"/> is meant for Grid.</summary>
    public static bool IsForGrid(IConfiguration configuration)
    {
        if (NameIn(configuration) == Exclusive)
            return true;
        IConfigurationSection section = configuration.GetSection(GridSecurityOptions.Section);
        string? encryption = section[nameof(GridSecurityOptions.Encryption)];
        return encryption is nameof(GridEncryption.Accepted) or nameof(GridEncryption.Used)
            || Switches.Any(key => section[key] is not null);
    }

    /// <summary>Reads the application's section if it is meant for Grid.</summary>
    /// <inheritdoc cref="Bind"/>
    public static void Read(IConfiguration? configuration, GridSecurityOptions options)
    {
        if (configuration is not null && IsForGrid(configuration))
            Bind(configuration.GetSection(NameIn(configuration)), options);
    }

    /// <summary>Validates a client's settings. An error in the shared section can be due to a key of the application.</summary>
    /// <inheritdoc cref="ClusterSecurity.Validate" path="/exception"/>
    public static void Validate(ClusterSecurity security, IConfiguration? configuration)
    {
        try
        {
            security.Validate();
        }
        catch (OptionsValidationException wrong)
            when (configuration is not null && NameIn(configuration) != Exclusive && IsForGrid(configuration))
        {
            string remedy = $"If that key is the application's own, move Grid's settings to a section named {Exclusive}.";
            throw new OptionsValidationException(wrong.OptionsName, wrong.OptionsType, [$"{wrong.Message} {remedy}"]);
        }
    }

    /// <summary>Sets the options that a section has.</summary>
    /// <exception cref="InvalidOperationException">A value is invalid.</exception>
    public static void Bind(IConfigurationSection section, GridSecurityOptions options)
    {
        options.Certificate = section[nameof(options.Certificate)] ?? options.Certificate;
        options.Key = section[nameof(options.Key)] ?? options.Key;
        options.Password = section[nameof(options.Password)] ?? options.Password;
        options.Authority = section[nameof(options.Authority)] ?? options.Authority;
        options.Name = section[nameof(options.Name)] ?? options.Name;
        options.User = section[nameof(options.User)] ?? options.User;
        options.UserPassword = section[nameof(options.UserPassword)] ?? options.UserPassword;
        options.TokenFile = section[nameof(options.TokenFile)] ?? options.TokenFile;
        options.TokenKeys = section[nameof(options.TokenKeys)] ?? options.TokenKeys;
        options.TokenIssuer = section[nameof(options.TokenIssuer)] ?? options.TokenIssuer;
        options.TokenAudience = section[nameof(options.TokenAudience)] ?? options.TokenAudience;
        options.Administrator = section[nameof(options.Administrator)] ?? options.Administrator;
        options.AdministratorPassword = section[nameof(options.AdministratorPassword)] ?? options.AdministratorPassword;
        options.CredentialsDirectory = section[nameof(options.CredentialsDirectory)] ?? options.CredentialsDirectory;
        if (section[nameof(options.Encryption)] is { Length: > 0 } encryption)
        {
            options.Encryption = Enum.TryParse(encryption, ignoreCase: true, out GridEncryption parsed) && Enum.IsDefined(parsed)
                ? parsed
                : throw Invalid(nameof(options.Encryption), "Required, Used or Accepted");
        }

        if (section[nameof(options.AllowInsecure)] is { Length: > 0 } insecure)
        {
            options.AllowInsecure = bool.TryParse(insecure, out bool allows)
                ? allows
                : throw Invalid(nameof(options.AllowInsecure), "true or false");
        }

        InvalidOperationException Invalid(string key, string valid) =>
            new($"{section.Path}:{key} is '{section[key]}'; it must be {valid}.");
    }
}
