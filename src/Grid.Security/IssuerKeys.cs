using System.Buffers.Text;
using System.Security.Cryptography;
using System.Text.Json;
using Microsoft.IdentityModel.Tokens;

namespace Grid.Security;

/// <summary>Selects the public keys that may verify an issuer's tokens: RSA for RS256, and P-256 for ES256 (RFC 7518).</summary>
/// <remarks>
/// <see cref="JsonWebKeySet"/> does not limit a key's size, and rejects a whole set for an unused field such as <c>"key_ops": null</c>.
/// </remarks>
internal static class IssuerKeys
{
    private const int MaxKeys = 100;
    private const int CoordinateBytes = 32;

    /// <summary>2048 to 8192 bits. Shorter keys are insecure and longer keys are too expensive to verify.</summary>
    private const int MinModulusBytes = 256, MaxModulusBytes = 1024;

    private const int MaxExponentBytes = 4;

    /// <summary>Parses a JSON Web Key Set (RFC 7517). Skips keys of other types and for other uses.</summary>
    /// <exception cref="InvalidDataException">The text is not a key set or contains no usable key.</exception>
    public static SecurityKey[] Parse(string keySet)
    {
        try
        {
            JsonElement listed = JsonElement.Parse(keySet).GetProperty("keys");
            SecurityKey[] keys = [.. listed.EnumerateArray().Take(MaxKeys).Select(Import).OfType<SecurityKey>()];
            return keys.Length > 0 ? keys : throw new InvalidDataException("it contains no key for RS256 (at least 2048 bits) or ES256");
        }
        catch (Exception error)
            when (error is JsonException or KeyNotFoundException or InvalidOperationException or FormatException or CryptographicException)
        {
            throw new InvalidDataException($"it is not a JSON Web Key Set: {error.Message.TrimEnd('.')}", error);
        }
    }

    private static SecurityKey? Import(JsonElement key)
    {
        if (TextOf(key, "use") is not ("" or "sig"))
            return null;
        SecurityKey? imported = TextOf(key, "kty") switch
        {
            "RSA" => ImportRsa(key),
            "EC" when TextOf(key, "crv") == "P-256" => ImportP256(key),
            _ => null,
        };
        imported?.KeyId = TextOf(key, "kid");
        return imported;
    }

    private static RsaSecurityKey? ImportRsa(JsonElement key)
    {
        RSAParameters rsa = new() { Modulus = BytesOf(key, "n"), Exponent = BytesOf(key, "e") };
        if (rsa.Modulus.Length is < MinModulusBytes or > MaxModulusBytes || rsa.Exponent.Length is 0 or > MaxExponentBytes)
            return null;
        return new RsaSecurityKey(RSA.Create(rsa));
    }

    private static ECDsaSecurityKey? ImportP256(JsonElement key)
    {
        ECPoint point = new() { X = BytesOf(key, "x"), Y = BytesOf(key, "y") };
        if (point.X.Length != CoordinateBytes || point.Y.Length != CoordinateBytes)
            return null;
        return new ECDsaSecurityKey(ECDsa.Create(new ECParameters { Curve = ECCurve.NamedCurves.nistP256, Q = point }));
    }

    private static string TextOf(JsonElement key, string name) =>
        key.TryGetProperty(name, out JsonElement value) ? value.GetString() ?? "" : "";

    private static byte[] BytesOf(JsonElement key, string name) => Base64Url.DecodeFromChars(TextOf(key, name));
}
