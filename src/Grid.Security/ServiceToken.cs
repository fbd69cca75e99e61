using System.Buffers.Text;
using System.Text;
using System.Text.Json;

namespace Grid.Security;

/// <summary>The result of validating a token.</summary>
/// <param name="Subject">The token's subject; empty unless the signature is valid.</param>
/// <param name="Refusal">The reason for rejection as a clause, or null if the token is valid.</param>
/// <param name="IsKeyUnknown">Whether no known key matches the signature. The issuer may have a new key.</param>
internal readonly record struct TokenVerdict(string Subject, string? Refusal, bool IsKeyUnknown = false);

/// <summary>
/// Validates service tokens, such as those that Kubernetes mounts into pods: JSON Web Tokens (RFC 7519) signed with RS256 or ES256.
/// Encrypted tokens, unsigned tokens and other algorithms are rejected.
/// </summary>
internal static class ServiceToken
{
    private const int LengthMax = 8192;

    /// <summary>The allowed clock skew.</summary>
    private const long SlackSeconds = 60;

    /// <summary>Validates a token.</summary>
    /// <param name="token">The token.</param>
    /// <param name="keys">The issuer's keys.</param>
    /// <param name="issuer">The required issuer.</param>
    /// <param name="audience">The required audience.</param>
    /// <param name="now">The current time.</param>
    public static TokenVerdict Judge(string token, IReadOnlyList<IssuerKey> keys, string issuer, string audience, DateTimeOffset now)
    {
        try
        {
            if (token.Length > LengthMax || token.Split('.') is not [string head, string claims, string signature])
                return new TokenVerdict("", "it is not a signed JSON Web Token");
            using JsonDocument header = Read(head);
            string algorithm = TextOf(header.RootElement, "alg"), key = TextOf(header.RootElement, "kid");

            // Critical header extensions must be understood, and none are supported.
            if (algorithm is not ("RS256" or "ES256") || header.RootElement.TryGetProperty("crit", out _))
                return new TokenVerdict("", "it is not signed with RS256 or ES256");
            byte[] signed = Encoding.ASCII.GetBytes($"{head}.{claims}"), by = Base64Url.DecodeFromChars(signature);
            if (!keys.Any(one => (key.Length == 0 || one.Id.Length == 0 || one.Id == key) && one.HasSigned(algorithm, signed, by)))
                return new TokenVerdict("", "its signature does not match any of the issuer's keys", IsKeyUnknown: true);
            using JsonDocument printed = Read(claims);
            return new TokenVerdict(TextOf(printed.RootElement, "sub"), WhyNot(printed.RootElement, issuer, audience, now.ToUnixTimeSeconds()));
        }
        catch (Exception wrong) when (wrong is JsonException or FormatException or InvalidOperationException)
        {
            return new TokenVerdict("", "it is not a signed JSON Web Token");
        }
    }

    private static string? WhyNot(JsonElement claims, string issuer, string audience, long now)
    {
        if (TextOf(claims, "iss") != issuer)
            return $"its issuer is '{TextOf(claims, "iss")}', but '{issuer}' is expected";
        if (!claims.TryGetProperty("aud", out JsonElement listeners) || !(listeners.ValueKind == JsonValueKind.Array ? listeners.EnumerateArray().Any(one => one.ValueEquals(audience)) : listeners.ValueEquals(audience)))
            return $"its audience does not include '{audience}'";
        if (TimeOf(claims, "exp") is not { } end || now >= end + SlackSeconds)
            return "it has expired";
        if (TimeOf(claims, "nbf") is { } begin && now < begin - SlackSeconds)
            return "it is not valid yet";
        return TextOf(claims, "sub").Length == 0 ? "it has no subject" : null;
    }

    private static JsonDocument Read(string part) => JsonDocument.Parse(Base64Url.DecodeFromChars(part));

    private static string TextOf(JsonElement part, string name) => part.TryGetProperty(name, out JsonElement value) ? value.GetString() ?? "" : "";

    /// <summary>Reads a Unix time in seconds. Some issuers write fractions.</summary>
    private static double? TimeOf(JsonElement claims, string name) => claims.TryGetProperty(name, out JsonElement value) ? value.GetDouble() : null;
}
