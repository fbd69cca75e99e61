using System.Net;
using Grid.Client;
using Grid.Client.Security;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;

namespace Grid.Security;

/// <summary>
/// Validates service tokens and caches the issuer's keys. The keys are loaded for the first token, every few minutes, and when a token has
/// an unknown key.
/// </summary>
/// <remarks>Thread-safe. Only one load runs at a time. If a load fails, the previous keys stay in use.</remarks>
internal sealed partial class ServiceTokens(IOptions<GridSecurityOptions> options, TimeProvider time, ILogger<ServiceTokens> logger) : IConfigurationValidator, IDisposable
{
    private const string Key = $"{GridSecurityOptions.Section}:{nameof(GridSecurityOptions.TokenKeys)}";
    private const int KeysBytesMax = 1 << 20;
    private static readonly TimeSpan RenewTime = TimeSpan.FromMinutes(5);
    private static readonly TimeSpan ReadTime = TimeSpan.FromSeconds(5);

    /// <summary>Limits reloads, because anyone can create tokens with unknown keys.</summary>
    private static readonly TimeSpan UnknownPause = TimeSpan.FromSeconds(10);

    private readonly SemaphoreSlim _one = new(1, 1);
    private volatile TokenValidator? _validator;
    private volatile Attempt? _last;
    private string _reported = "";

    /// <summary>Whether token authentication is enabled.</summary>
    public bool IsOn => options.Value.TokenKeys.Length > 0;

    /// <exception cref="OrleansConfigurationException">The token settings are incomplete or insecure.</exception>
    public void ValidateConfiguration()
    {
        if (Fault(options.Value) is { } fault)
            throw new OrleansConfigurationException(fault);
    }

    /// <summary>Returns the error in the settings as a sentence, or null if they are valid.</summary>
    public static string? Fault(GridSecurityOptions security)
    {
        if (security.TokenKeys.Length == 0)
            return null;
        if (security.TokenIssuer.Length == 0 || security.TokenAudience.Length == 0)
            return $"{Key} is set, so {GridSecurityOptions.Section}:{nameof(security.TokenIssuer)} and {nameof(security.TokenAudience)} must also be set.";
        return UrlOf(security) is { } url && url.Scheme != Uri.UriSchemeHttps && !url.IsLoopback
            ? $"{Key} is {SecretText.Mask($"{url}")}, but keys loaded without encryption can be forged. Specify an https URL or a file."
            : null;
    }

    /// <summary>Validates a token.</summary>
    /// <returns>The result, or null if no keys could be loaded yet.</returns>
    public async Task<TokenVerdict?> JudgeAsync(string token, CancellationToken cancellation)
    {
        if (!IsOn)
            return new TokenVerdict("", $"this silo does not accept tokens ({Key})");
        await RenewAsync(RenewTime, cancellation).ConfigureAwait(false);
        if (_validator is not { } validator)
            return null;
        TokenVerdict verdict = await validator.ValidateAsync(token).ConfigureAwait(false);
        if (!verdict.IsKeyUnknown)
            return verdict;
        await RenewAsync(UnknownPause, cancellation).ConfigureAwait(false);
        return _validator == validator ? verdict : await _validator.ValidateAsync(token).ConfigureAwait(false);
    }

    public void Dispose() => _one.Dispose();

    private bool IsDue(TimeSpan age) =>
        _last is not { } last || time.GetElapsedTime(last.At) >= (_validator is null ? UnknownPause : age);

    /// <summary>Reloads the keys unless a load was attempted recently.</summary>
    private async Task RenewAsync(TimeSpan age, CancellationToken cancellation)
    {
        // Do not wait for a reload that another client's unknown key may have triggered.
        if (_validator is not null && !IsDue(age))
            return;
        await _one.WaitAsync(cancellation).ConfigureAwait(false);
        try
        {
            if (!IsDue(age))
                return;
            _last = new Attempt(time.GetTimestamp());
            string keySet = await ReadAsync().ConfigureAwait(false);
            _validator = new TokenValidator(keySet, options.Value.TokenIssuer, options.Value.TokenAudience, time);
            _reported = "";
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException or HttpRequestException or InvalidDataException or OperationCanceledException && !cancellation.IsCancellationRequested)
        {
            if (failure.Message != _reported)
                LogNotRead(Key, SecretText.Mask(options.Value.TokenKeys), SecretText.Mask(_reported = failure.Message));
        }
        finally
        {
            _one.Release();
        }
    }

    private async Task<string> ReadAsync()
    {
        using CancellationTokenSource deadline = new(ReadTime, time);
        if (UrlOf(options.Value) is not { } url)
        {
            return new FileInfo(options.Value.TokenKeys).Length <= KeysBytesMax
                ? await File.ReadAllTextAsync(options.Value.TokenKeys, deadline.Token).ConfigureAwait(false)
                : throw new InvalidDataException($"it is larger than {KeysBytesMax} bytes");
        }

        using HttpClient client = new(new SocketsHttpHandler { AllowAutoRedirect = false, AutomaticDecompression = DecompressionMethods.None }) { MaxResponseContentBufferSize = KeysBytesMax };
        return await client.GetStringAsync(url, deadline.Token).ConfigureAwait(false);
    }

    private static Uri? UrlOf(GridSecurityOptions security) =>
        Uri.TryCreate(security.TokenKeys, UriKind.Absolute, out Uri? url) && (url.Scheme == Uri.UriSchemeHttps || url.Scheme == Uri.UriSchemeHttp) ? url : null;

    [LoggerMessage(EventId = 2703, Level = LogLevel.Warning,
        Message = "Failed to load the signing keys for service tokens ({Key} is {Place}); previously loaded keys stay in use: {Reason}")]
    private partial void LogNotRead(string key, string place, string reason);

    private sealed record Attempt(long At);
}
