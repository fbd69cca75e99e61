using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;

namespace Grid.Client.Security;

/// <summary>Takes certificates from an application's provider.</summary>
internal static class ProvidedCertificates
{
    /// <summary>Returns copies, because the application may dispose a certificate that connections still use.</summary>
    /// <exception cref="CryptographicException">The provider failed or returned no certificate.</exception>
    public static X509Certificate2Collection Find(Func<X509Certificate2Collection> provider) =>
        [.. Call(provider).Select(static one => new X509Certificate2(one))];

    /// <summary>Returns the certificate that has a private key, and adds all certificates to <paramref name="chain"/>.</summary>
    /// <exception cref="CryptographicException">The provider failed, or not exactly one certificate has a key.</exception>
    public static X509Certificate2 FindOwn(Func<X509Certificate2Collection> provider, X509Certificate2Collection chain)
    {
        chain.AddRange(Find(provider));
        X509Certificate2[] withKey = [.. chain.Where(static one => one.HasPrivateKey)];
        if (withKey is not [{ } own])
            throw new CryptographicException($"it returned {withKey.Length} certificates with a private key, and exactly one is required");
        try
        {
            return CertificateFile.ForTls(own);
        }
        catch (CryptographicException)
        {
            // A key that cannot be exported is in a store of Windows, where TLS can use it.
            return own;
        }
    }

    /// <summary>Returns a fingerprint that changes when the provider's certificates change.</summary>
    public static string StateOf(Func<X509Certificate2Collection> provider)
    {
        try
        {
            return string.Join(',', Call(provider).Select(static one => one.Thumbprint));
        }
        catch (CryptographicException)
        {
            return "";
        }
    }

    private static X509Certificate2Collection Call(Func<X509Certificate2Collection> provider)
    {
        X509Certificate2Collection? certificates;
        try
        {
            certificates = provider();
        }
        catch (Exception failure)
        {
            throw new CryptographicException($"it threw {failure.GetType().Name}: {failure.Message}");
        }

        return certificates is { Count: > 0 } ? certificates : throw new CryptographicException("it returned no certificate");
    }
}
