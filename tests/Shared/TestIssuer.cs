using System.Buffers.Text;
using System.Security.Cryptography;
using System.Text;
using System.Text.Json;

namespace Grid.Testing;

/// <summary>Issues Kubernetes-style service account tokens, signed with its own key.</summary>
internal sealed class TestIssuer : IDisposable
{
    public const string Name = "https://issuer.test";
    public const string Audience = "grid";

    private readonly string _id = $"{Guid.NewGuid()}";
    private readonly RSA? _rsa;
    private readonly ECDsa? _curve;

    public TestIssuer(bool isCurve = false)
    {
        if (isCurve)
            _curve = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        else
            _rsa = RSA.Create(2048);
    }

    /// <summary>The public key, as it appears in a key set.</summary>
    public object Key => _rsa?.ExportParameters(false) is { } rsa
        ? new { kty = "RSA", use = "sig", alg = "RS256", kid = _id, n = Text(rsa.Modulus!), e = Text(rsa.Exponent!) }
        : new { kty = "EC", crv = "P-256", kid = _id, x = Text(_curve!.ExportParameters(false).Q.X!), y = Text(_curve.ExportParameters(false).Q.Y!) };

    /// <summary>Returns the key set that publishes the keys of these issuers.</summary>
    public static string KeySet(params TestIssuer[] issuers) => JsonSerializer.Serialize(new { keys = issuers.Select(static issuer => issuer.Key) });

    /// <summary>Issues a token.</summary>
    /// <param name="subject">The token's subject.</param>
    /// <param name="lifeSeconds">The remaining lifetime. A negative value gives a token that expired that long ago.</param>
    /// <param name="change">A claim to override. A null value removes the claim.</param>
    /// <param name="head">The token's header, or null for a correct one.</param>
    public string Issue(string subject, int lifeSeconds = 3600, (string Claim, object? Value)? change = null, object? head = null)
    {
        long now = DateTimeOffset.UtcNow.ToUnixTimeSeconds();
        Dictionary<string, object?> claims = new() { ["iss"] = Name, ["aud"] = new[] { "others", Audience }, ["sub"] = subject, ["iat"] = now, ["nbf"] = now, ["exp"] = now + lifeSeconds };
        if (change is { } other)
            claims[other.Claim] = other.Value;
        return Issue(JsonSerializer.SerializeToUtf8Bytes(claims.Where(static claim => claim.Value is not null).ToDictionary()), head);
    }

    /// <summary>Issues a token with arbitrary claims.</summary>
    public string Issue(byte[] claims, object? head = null)
    {
        string signed = $"{Text(head ?? new { alg = _rsa is null ? "ES256" : "RS256", kid = _id })}.{Text(claims)}";
        byte[] bytes = Encoding.ASCII.GetBytes(signed);
        return $"{signed}.{Text(_rsa?.SignData(bytes, HashAlgorithmName.SHA256, RSASignaturePadding.Pkcs1) ?? _curve!.SignData(bytes, HashAlgorithmName.SHA256))}";
    }

    public void Dispose()
    {
        _rsa?.Dispose();
        _curve?.Dispose();
    }

    private static string Text(object part) => Text(JsonSerializer.SerializeToUtf8Bytes(part));

    private static string Text(byte[] bytes) => Base64Url.EncodeToString(bytes);
}
