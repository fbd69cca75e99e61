using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using Grid.Client;
using Grid.Client.Contracts.Operator;
using Grid.Client.Security;

namespace Grid.Following.Links;

/// <summary>Reads the credentials that a link does not store, but names in the silo's directory of credentials.</summary>
internal static class LinkCredentials
{
    /// <summary>The name of the only secret of a link whose secrets are still encrypted.</summary>
    public const string Encrypted = "encrypted";

    private const string Setting = $"{GridSecurityOptions.Section}:{nameof(GridSecurityOptions.CredentialsDirectory)}";

    /// <summary>The files have the names that Kubernetes uses in its secrets.</summary>
    private static readonly (string Secret, string File)[] Files =
    [
        (FollowSecrets.User, "username"), (FollowSecrets.Password, "password"), (FollowSecrets.Authority, "ca.crt"),
        (FollowSecrets.Certificate, "tls.crt"), (FollowSecrets.Key, "tls.key"),
    ];

    /// <summary>Returns a link's secrets, completed from the files that it names. The result must not be stored.</summary>
    /// <param name="secrets">The stored secrets, which take precedence.</param>
    /// <param name="directory">The value of <see cref="GridSecurityOptions.CredentialsDirectory"/>.</param>
    /// <exception cref="FollowException">The secrets are invalid.</exception>
    /// <exception cref="IOException">This silo lacks the files, or could not decrypt the secrets.</exception>
    public static Dictionary<string, string> Resolve(Dictionary<string, string> secrets, string directory)
    {
        if (secrets.ContainsKey(Encrypted))
        {
            throw new IOException("No running silo has the key to the link's credentials. Start a silo that has its data directory, or " +
                "repeat 'grid follow' with the credentials.");
        }

        if (secrets.Keys.Any(static key => key != FollowSecrets.Credentials && !Array.Exists(Files, file => file.Secret == key)))
            throw new FollowException($"The secrets of a link are {string.Join(", ", Files.Select(static file => file.Secret))} and credentials.");
        if (!secrets.TryGetValue(FollowSecrets.Credentials, out string? name))
            return secrets;

        // An administrator of the cluster must not be able to send the silo's other files to a server.
        if (name is "" or ['.', ..] || !name.All(static letter => char.IsAsciiLetterOrDigit(letter) || letter is '.' or '_' or '-'))
            throw new FollowException($"Credentials are named by a subdirectory of {Setting}, not by a path. Use ASCII letters, digits and . _ -");
        if (directory.Length == 0)
            throw new IOException($"The credentials '{name}' need the setting {Setting} on every silo.");
        string folder = Path.Combine(directory, name);
        (string Secret, string File)[] found = Array.FindAll(Files, file => File.Exists(Path.Combine(folder, file.File)));
        if (found.Length == 0)
            throw new IOException($"{folder} on the silo has none of the files {string.Join(", ", Files.Select(static file => file.File))}.");
        Dictionary<string, string> resolved = new(secrets);
        foreach ((string secret, string file) in found)
            resolved.TryAdd(secret, SecretText.Normalize(File.ReadAllText(Path.Combine(folder, file))));
        return resolved;
    }

    /// <summary>Returns the lifetimes of a link's client certificates, and of the last of its authorities to expire.</summary>
    public static CertificateLifetime[] LifetimesOf(Dictionary<string, string> secrets, string directory)
    {
        try
        {
            Dictionary<string, string> resolved = Resolve(secrets, directory);
            return
            [
                .. ReadLifetimes(resolved.GetValueOrDefault(FollowSecrets.Certificate)),
                .. ReadLifetimes(resolved.GetValueOrDefault(FollowSecrets.Authority)).OrderBy(static one => one.Until).TakeLast(1),
            ];
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException or CryptographicException or FollowException)
        {
            // The link reports unusable credentials when it connects.
            return [];
        }
    }

    private static CertificateLifetime[] ReadLifetimes(string? pem)
    {
        X509Certificate2Collection certificates = new();
        certificates.ImportFromPem(pem);
        CertificateLifetime[] lifetimes = [.. certificates.Select(CertificateLifetime.Of)];
        foreach (X509Certificate2 certificate in certificates)
            certificate.Dispose();
        return lifetimes;
    }
}
