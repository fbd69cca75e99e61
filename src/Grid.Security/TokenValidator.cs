using System.Buffers.Text;
using System.Text.Json;
using Microsoft.IdentityModel.JsonWebTokens;
using Microsoft.IdentityModel.Tokens;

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
/// <remarks>Thread-safe. The first instance loads Microsoft.IdentityModel, so a silo creates none until a client sends a token.</remarks>
internal sealed class TokenValidator
{
    private const int MaxLength = 8192;

    private static readonly TimeSpan ClockSkew = TimeSpan.FromMinutes(1);
    private static readonly string[] Algorithms = [SecurityAlgorithms.RsaSha256, SecurityAlgorithms.EcdsaSha256];

    private readonly JsonWebTokenHandler _handler = new();
    private readonly TokenValidationParameters _parameters;
    private readonly TimeProvider _time;

    /// <summary>Creates a validator for the tokens that are signed with a key of the JSON Web Key Set <paramref name="keySet"/>.</summary>
    /// <exception cref="InvalidDataException">The text is not a key set or contains no usable key.</exception>
    public TokenValidator(string keySet, string issuer, string audience, TimeProvider time)
    {
        SecurityKey[] keys = IssuerKeys.Parse(keySet);
        _time = time;
        _parameters = new TokenValidationParameters
        {
            ValidIssuer = issuer,
            ValidAudience = audience,
            IgnoreTrailingSlashWhenValidatingAudience = false,
            ValidAlgorithms = Algorithms,
            IssuerSigningKeyResolver = (_, _, id, _) => keys.Where(key => MayHaveId(key, id)),

            // The library's own check reads the system clock.
            LifetimeValidator = (notBefore, expires, _, _) => !HasExpired(expires) && HasBegun(notBefore),

            // The default factory belongs to the application, and its cache would keep replaced keys in memory.
            CryptoProviderFactory = new CryptoProviderFactory { CacheSignatureProviders = false },
        };
    }

    private DateTime Now => _time.GetUtcNow().UtcDateTime;

    /// <summary>Validates a token, which may end with a line break. Does no I/O.</summary>
    public async Task<TokenVerdict> ValidateAsync(string text)
    {
        if (text.Length > MaxLength || Parse(text.TrimEnd(' ', '\t', '\r', '\n')) is not { } token)
            return new TokenVerdict("", "it is not a signed JSON Web Token");

        // Critical header extensions must be understood, and none are supported.
        if (!Algorithms.Contains(token.Alg) || KindOf(ReadJson(token.EncodedHeader), "crit") is not null)
            return new TokenVerdict("", "it is not signed with RS256 or ES256");

        TokenValidationResult result = await _handler.ValidateTokenAsync(token, _parameters).ConfigureAwait(false);
        if (token.SigningKey is null)
            return new TokenVerdict("", "its signature does not match any of the issuer's keys", IsKeyUnknown: true);
        string subject = token.Subject ?? "";
        if (!result.IsValid)
            return new TokenVerdict(subject, Describe(result.Exception, token));
        return new TokenVerdict(subject, subject.Length == 0 ? "it has no subject" : null);
    }

    private static JsonWebToken? Parse(string text)
    {
        try
        {
            JsonWebToken token = new(text);
            return !token.IsEncrypted && IsWellFormed(token) ? token : null;
        }
        catch (Exception malformed) when (malformed is ArgumentException or FormatException or JsonException or InvalidOperationException)
        {
            return null;
        }
    }

    /// <summary>Rejects the deviations from RFC 7519 that the library tolerates. For example, it would log in 7 as the user "7".</summary>
    private static bool IsWellFormed(JsonWebToken token)
    {
        JsonElement claims = ReadJson(token.EncodedPayload);
        return ReadJson(token.EncodedHeader).ValueKind == JsonValueKind.Object
            && KindOf(claims, "sub") != JsonValueKind.Number
            && KindOf(claims, "exp") is null or JsonValueKind.Number
            && KindOf(claims, "nbf") is null or JsonValueKind.Number
            && Base64Url.IsValid(token.EncodedSignature);
    }

    private static JsonElement ReadJson(string part) => JsonElement.Parse(Base64Url.DecodeFromChars(part));

    private static JsonValueKind? KindOf(JsonElement part, string name) =>
        part.TryGetProperty(name, out JsonElement value) ? value.ValueKind : null;

    /// <summary>Key IDs are optional, both in tokens and in key sets.</summary>
    private static bool MayHaveId(SecurityKey key, string? id) =>
        string.IsNullOrEmpty(id) || string.IsNullOrEmpty(key.KeyId) || key.KeyId == id;

    private bool HasExpired(DateTime? expires) => expires is null || expires <= Now - ClockSkew;

    private bool HasBegun(DateTime? notBefore) => notBefore is null || notBefore <= Now + ClockSkew;

    private string Describe(Exception failure, JsonWebToken token) => failure switch
    {
        SecurityTokenInvalidIssuerException => $"its issuer is '{token.Issuer}', but '{_parameters.ValidIssuer}' is expected",
        SecurityTokenInvalidAudienceException => $"its audience does not include '{_parameters.ValidAudience}'",
        SecurityTokenInvalidLifetimeException => HasExpired(token.ValidTo) ? "it has expired" : "it is not valid yet",
        _ => $"its validation failed with {failure.GetType().Name}",
    };
}
