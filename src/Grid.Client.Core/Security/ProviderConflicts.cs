using Microsoft.Extensions.Options;

namespace Grid.Client.Security;

/// <summary>Rejects a provider of credentials that another setting contradicts, so that neither is silently ignored.</summary>
internal static class ProviderConflicts
{
    private const string Section = GridSecurityOptions.Section;

    /// <summary>Returns the options if they are consistent.</summary>
    /// <exception cref="OptionsValidationException">They are not. The message has names, but no values.</exception>
    public static GridSecurityOptions Check(GridSecurityOptions options)
    {
        if (FindNull(options) is { } missing)
        {
            throw new OptionsValidationException(
                Section, typeof(GridSecurityOptions), [$"{Section}:{missing} is null. Set a value, or leave it empty."]);
        }

        List<string> errors = [];
        if (options.PasswordProvider is not null)
        {
            Excludes(nameof(options.UsePasswordProvider), nameof(options.UserPassword), options.UserPassword);
            if (options.User.Length == 0)
                errors.Add($"{nameof(options.UsePasswordProvider)} needs a user name. Set {Section}:{nameof(options.User)}.");
        }

        if (options.TokenProvider is not null)
        {
            Excludes(nameof(options.UseTokenProvider), nameof(options.TokenFile), options.TokenFile);
            Excludes(nameof(options.UseTokenProvider), nameof(options.User), options.User);
        }

        if (options.CertificateProvider is not null)
        {
            Excludes(nameof(options.UseCertificateProvider), nameof(options.Certificate), options.Certificate);
            Excludes(nameof(options.UseCertificateProvider), nameof(options.Key), options.Key);
            if (options is { AuthorityProvider: null, Authority: "" })
            {
                errors.Add($"{nameof(options.UseCertificateProvider)} needs trusted authorities. " +
                    $"Call {nameof(options.UseAuthorityProvider)}, or set {Section}:{nameof(options.Authority)}.");
            }
        }

        if (options.AuthorityProvider is not null)
        {
            Excludes(nameof(options.UseAuthorityProvider), nameof(options.Authority), options.Authority);
            if (!options.HasCertificate)
            {
                errors.Add($"{nameof(options.UseAuthorityProvider)} encrypts nothing without a certificate: Grid uses mutual TLS. " +
                    $"Call {nameof(options.UseCertificateProvider)}, or set {Section}:{nameof(options.Certificate)}.");
            }
        }

        return errors.Count == 0 ? options : throw new OptionsValidationException(Section, typeof(GridSecurityOptions), errors);

        void Excludes(string method, string key, string value)
        {
            if (value.Length > 0)
                errors.Add($"{method} cannot be combined with {Section}:{key}. Remove one of them.");
        }
    }

    /// <summary>Code can assign null despite the annotations, such as the value of a missing environment variable.</summary>
    private static string? FindNull(GridSecurityOptions options) => options switch
    {
        { Certificate: null } => nameof(options.Certificate),
        { TokenFile: null } => nameof(options.TokenFile),
        { User: null } => nameof(options.User),
        { User.Length: > 0, UserPassword: null } => nameof(options.UserPassword),
        _ => null,
    };
}
