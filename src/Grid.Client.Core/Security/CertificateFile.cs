using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;

namespace Grid.Client.Security;

/// <summary>Loads a certificate with its private key from PEM or PFX files, and names the cause if that fails.</summary>
internal static class CertificateFile
{
    private const string PasswordSetting = $"{GridSecurityOptions.Section}:{nameof(GridSecurityOptions.Password)}";
    private const string KeySetting = $"{GridSecurityOptions.Section}:{nameof(GridSecurityOptions.Key)}";

    /// <summary>Loads the certificate that has the key, wherever it is in the file.</summary>
    /// <param name="file">The certificate file.</param>
    /// <param name="keyFile">The key file, which may be the certificate file. Ignored for PFX.</param>
    /// <param name="password">The password. Ignored if the key is not encrypted.</param>
    /// <param name="chain">Receives all certificates in the file.</param>
    /// <exception cref="CryptographicException">The files cannot be used. The message is a clause about the certificate file.</exception>
    public static X509Certificate2 Load(string file, string keyFile, string password, X509Certificate2Collection chain)
    {
        // The password as given comes first, because a tool may have encrypted the key with the whitespace.
        string[] passwords = [.. new[] { password, SecretText.Normalize(password), password.Trim() }.Distinct()];
        string text = File.ReadAllText(file);
        if (!text.Contains("-----BEGIN ", StringComparison.Ordinal))
            return LoadPkcs12(File.ReadAllBytes(file), passwords, chain);
        chain.ImportFromPem(text);
        if (chain.Count == 0)
            throw new CryptographicException("it contains no complete certificate");
        return ForTls(WithKey(chain, keyFile, passwords));
    }

    /// <summary>Imports a certificate through PKCS#12 on Windows, where TLS cannot use an ephemeral key.</summary>
    public static X509Certificate2 ForTls(X509Certificate2 own) =>
        OperatingSystem.IsWindows() ? ImportCollection(own.Export(X509ContentType.Pkcs12), password: null)[0] : own;

    /// <summary>Imports a key into the user's store or, without a user profile as under IIS and App Service, into the machine's.</summary>
    internal static T ImportOnWindows<T>(Func<X509KeyStorageFlags, T> import) =>
        Succeeds(() => import(X509KeyStorageFlags.DefaultKeySet), out T? imported) ? imported! : import(X509KeyStorageFlags.MachineKeySet);

    private static X509Certificate2Collection ImportCollection(byte[] bytes, string? password) => OperatingSystem.IsWindows()
        ? ImportOnWindows(store => X509CertificateLoader.LoadPkcs12Collection(bytes, password, store))
        : X509CertificateLoader.LoadPkcs12Collection(bytes, password);

    private static X509Certificate2 LoadPkcs12(byte[] bytes, string[] passwords, X509Certificate2Collection chain)
    {
        if (!Succeeds(() => X509Certificate2.GetCertContentType(bytes), out X509ContentType type) || type != X509ContentType.Pkcs12)
        {
            throw new CryptographicException(type == X509ContentType.Cert
                ? "it is in DER format. Convert it to PEM with 'openssl x509 -inform der'"
                : "it is neither a PEM nor a PFX file");
        }

        foreach (string password in passwords[..^1])
        {
            if (chain.Count == 0 && Succeeds(() => ImportCollection(bytes, password), out X509Certificate2Collection? loaded))
                chain.AddRange(loaded!);
        }

        // The last attempt reports the error, which says whether the password may be the cause.
        if (chain.Count == 0)
            chain.AddRange(ImportCollection(bytes, passwords[^1]));
        return chain.FirstOrDefault(static one => one.HasPrivateKey) ?? throw new CryptographicException("it contains no certificate with a private key");
    }

    private static X509Certificate2 WithKey(X509Certificate2Collection chain, string keyFile, string[] passwords)
    {
        // The error of a missing file would repeat the setting, which may be the key itself.
        if (!File.Exists(keyFile))
            throw new CryptographicException($"{KeySetting} is not the path of a file that exists. Specify the key's file, not its text");
        string key = File.ReadAllText(keyFile);
        if (!key.Contains("PRIVATE KEY-----", StringComparison.Ordinal))
            throw new CryptographicException($"{keyFile} contains no private key in PEM format. Set {KeySetting} to the key file");
        if (key.Contains("Proc-Type: 4,ENCRYPTED", StringComparison.Ordinal))
            throw new CryptographicException($"the key in {keyFile} is encrypted in OpenSSL's traditional format. Convert it with 'openssl pkcs8 -topk8'");
        bool isEncrypted = key.Contains("-----BEGIN ENCRYPTED PRIVATE KEY-----", StringComparison.Ordinal);
        foreach (string pem in chain.Select(static certificate => certificate.ExportCertificatePem()))
        {
            foreach (string password in passwords)
            {
                if (Succeeds(() => isEncrypted ? X509Certificate2.CreateFromEncryptedPem(pem, key, password) : X509Certificate2.CreateFromPem(pem, key), out X509Certificate2? own))
                    return own!;
            }
        }

        string problem = (passwords.Any(password => IsReadable(key, isEncrypted ? password : null)), isEncrypted, passwords[0].Length) switch
        {
            (true, _, _) => "belongs to another certificate",
            (false, true, 0) => $"is encrypted, and {PasswordSetting} is not set",
            (false, true, _) => $"cannot be decrypted with the password in {PasswordSetting}",
            _ => "is corrupt, or is neither an RSA nor an ECDSA key",
        };
        throw new CryptographicException($"the key in {keyFile} {problem}");
    }

    private static bool IsReadable(string key, string? password)
    {
        using RSA rsa = RSA.Create();
        using ECDsa ecdsa = ECDsa.Create();
        return new AsymmetricAlgorithm[] { rsa, ecdsa }.Any(algorithm => Succeeds(() => Import(algorithm), out _));

        bool Import(AsymmetricAlgorithm algorithm)
        {
            if (password is null)
                algorithm.ImportFromPem(key);
            else
                algorithm.ImportFromEncryptedPem(key, password);
            return true;
        }
    }

    private static bool Succeeds<T>(Func<T> attempt, out T? result)
    {
        try
        {
            result = attempt();
            return true;
        }
        catch (Exception failure) when (failure is CryptographicException or ArgumentException)
        {
            result = default;
            return false;
        }
    }
}
