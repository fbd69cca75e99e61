using System.Buffers.Text;
using System.Security.Cryptography;
using System.Text.Json;

namespace Grid.Security;

/// <summary>A public key that verifies an issuer's tokens: RSA for RS256, or P-256 for ES256 (RFC 7518).</summary>
/// <remarks>Thread-safe.</remarks>
internal sealed class IssuerKey
{
    private const int KeysMax = 100;
    private const int CoordinateBytes = 32;

    /// <summary>2048 to 8192 bits. Shorter keys are insecure and longer keys are too expensive to verify.</summary>
    private const int ModulusBytesMin = 256, ModulusBytesMax = 1024;

    private const int ExponentBytesMax = 4;

    private readonly RSAParameters? _rsa;
    private readonly ECParameters? _curve;

    private IssuerKey(string id, RSAParameters? rsa, ECParameters? curve) => (Id, _rsa, _curve) = (id, rsa, curve);

    /// <summary>The key ID that tokens refer to, or an empty string.</summary>
    public string Id { get; }

    /// <summary>Parses a JSON Web Key Set (RFC 7517). Skips keys of other types and for other uses.</summary>
    /// <exception cref="InvalidDataException">The text is not a key set or contains no usable key.</exception>
    public static IssuerKey[] ReadSet(string text)
    {
        try
        {
            using JsonDocument set = JsonDocument.Parse(text);
            IssuerKey[] keys = [.. set.RootElement.GetProperty("keys").EnumerateArray().Take(KeysMax).Select(Read).OfType<IssuerKey>()];
            return keys.Length > 0 ? keys : throw new InvalidDataException("it contains no key for RS256 (at least 2048 bits) or ES256");
        }
        catch (Exception wrong) when (wrong is JsonException or KeyNotFoundException or InvalidOperationException or FormatException or CryptographicException)
        {
            throw new InvalidDataException($"it is not a JSON Web Key Set: {wrong.Message.TrimEnd('.')}", wrong);
        }
    }

    /// <summary>Verifies a signature with this key.</summary>
    /// <param name="algorithm">The algorithm named in the token, which must match the key.</param>
    /// <param name="signed">The signed data.</param>
    /// <param name="signature">The signature.</param>
    public bool HasSigned(string algorithm, ReadOnlySpan<byte> signed, ReadOnlySpan<byte> signature)
    {
        if (algorithm == "RS256" && _rsa is { } parameters)
        {
            using RSA rsa = RSA.Create(parameters);
            return rsa.VerifyData(signed, signature, HashAlgorithmName.SHA256, RSASignaturePadding.Pkcs1);
        }

        if (algorithm != "ES256" || _curve is not { } curve)
            return false;
        using ECDsa ecdsa = ECDsa.Create(curve);
        return ecdsa.VerifyData(signed, signature, HashAlgorithmName.SHA256, DSASignatureFormat.IeeeP1363FixedFieldConcatenation);
    }

    private static IssuerKey? Read(JsonElement key)
    {
        if (TextOf(key, "use") is not ("" or "sig"))
            return null;
        string id = TextOf(key, "kid");
        switch (TextOf(key, "kty"))
        {
            case "RSA":
                RSAParameters rsa = new() { Modulus = BytesOf(key, "n"), Exponent = BytesOf(key, "e") };
                if (rsa.Modulus.Length is < ModulusBytesMin or > ModulusBytesMax || rsa.Exponent.Length is 0 or > ExponentBytesMax)
                    return null;
                RSA.Create(rsa).Dispose();
                return new IssuerKey(id, rsa, null);
            case "EC" when TextOf(key, "crv") == "P-256":
                ECParameters curve = new() { Curve = ECCurve.NamedCurves.nistP256, Q = new ECPoint { X = BytesOf(key, "x"), Y = BytesOf(key, "y") } };
                if (curve.Q.X.Length != CoordinateBytes || curve.Q.Y.Length != CoordinateBytes)
                    return null;

                // Reject a point that is not on the curve now, as for RSA keys above, rather than for every token.
                ECDsa.Create(curve).Dispose();
                return new IssuerKey(id, null, curve);
            default:
                return null;
        }
    }

    private static string TextOf(JsonElement key, string name) => key.TryGetProperty(name, out JsonElement value) ? value.GetString() ?? "" : "";

    private static byte[] BytesOf(JsonElement key, string name) => Base64Url.DecodeFromChars(TextOf(key, name));
}
