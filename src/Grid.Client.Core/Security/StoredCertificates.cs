using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;

namespace Grid.Client.Security;

/// <summary>Finds certificates in the operating system's stores, for settings of the form <c>store:LOCATION/STORE/SUBJECT</c>.</summary>
internal static class StoredCertificates
{
    private const string Prefix = "store:";
    private const string Expected = "expected store:LocalMachine/My/SUBJECT or store:CurrentUser/My/SUBJECT, " +
        "where SUBJECT is the common name, the full subject or the thumbprint";

    /// <summary>Returns whether a setting refers to a certificate store instead of a file.</summary>
    public static bool AreNamedBy(string setting) => setting.StartsWith(Prefix, StringComparison.OrdinalIgnoreCase);

    /// <summary>Returns the certificates that match a setting. The result can be empty.</summary>
    /// <exception cref="CryptographicException">The store does not exist or cannot be read.</exception>
    /// <exception cref="ArgumentException">The setting is malformed.</exception>
    public static X509Certificate2[] Find(string setting)
    {
        if (setting[Prefix.Length..].Split('/', 3) is not [{ } where, { Length: > 0 } name, { Length: > 0 } subject] || !Enum.TryParse(where, ignoreCase: true, out StoreLocation location))
            throw new ArgumentException(Expected);
        using X509Store store = new(name, location);
        store.Open(OpenFlags.ReadOnly | OpenFlags.OpenExistingOnly);
        return [.. store.Certificates.Where(one => new[] { one.GetNameInfo(X509NameType.SimpleName, forIssuer: false), one.Subject, one.Thumbprint }.Contains(subject, StringComparer.OrdinalIgnoreCase))];
    }

    /// <summary>Returns the matching certificate that expires last, because a store often keeps the old one after a renewal.</summary>
    /// <exception cref="CryptographicException">No matching certificate has a private key.</exception>
    public static X509Certificate2 FindOwn(string setting) =>
        Find(setting).Where(static one => one.HasPrivateKey && one.NotBefore <= DateTime.Now).MaxBy(static one => one.NotAfter) ?? throw new CryptographicException("the store has no such certificate with a private key");

    /// <summary>Returns a fingerprint that changes when the matching certificates change.</summary>
    public static string StateOf(string setting)
    {
        try
        {
            return string.Join(',', Find(setting).Select(static one => one.Thumbprint).Order(StringComparer.Ordinal));
        }
        catch (Exception gone) when (gone is CryptographicException or ArgumentException)
        {
            return "";
        }
    }
}
