using Aspire.Hosting.ApplicationModel;
using Microsoft.Extensions.Diagnostics.HealthChecks;

namespace Grid.Aspire.Hosting;

/// <summary>Reports healthy as soon as one of the given silos is ready.</summary>
/// <param name="silos">The HTTP endpoints of the silos.</param>
internal sealed class ReadinessCheck(IReadOnlyList<EndpointReference> silos) : IHealthCheck
{
    private const string ReadyPath = "/healthz/ready";

    /// <summary>The timeout is needed because Aspire's proxy accepts connections for a silo that is not listening.</summary>
    private static readonly HttpClient Http = new(CreateHandler()) { Timeout = TimeSpan.FromSeconds(10) };

    public async Task<HealthCheckResult> CheckHealthAsync(HealthCheckContext context, CancellationToken cancellationToken = default)
    {
        List<string> problems = [];
        await foreach (Task<string?> probe in Task.WhenEach(silos.Select(silo => FindProblemAsync(silo, cancellationToken))).ConfigureAwait(false))
        {
            if (await probe.ConfigureAwait(false) is not { } problem)
                return HealthCheckResult.Healthy();
            problems.Add(problem);
        }

        cancellationToken.ThrowIfCancellationRequested();
        return HealthCheckResult.Unhealthy(string.Join(' ', problems));
    }

    /// <summary>
    /// The app host doesn't know the cluster's certificate authority. A probe sends no secret and reads only a status code, so it accepts
    /// any certificate on this machine.
    /// </summary>
    private static HttpClientHandler CreateHandler() => new()
    {
        UseProxy = false,
        ServerCertificateCustomValidationCallback = static (request, _, _, _) => request.RequestUri is { IsLoopback: true },
    };

    /// <summary>A silo serves only HTTPS if any of its settings files or variables gives it a certificate.</summary>
    private static async Task<HttpResponseMessage> GetAsync(Uri address, CancellationToken token)
    {
        try
        {
            return await Http.GetAsync(address, token).ConfigureAwait(false);
        }
        catch (HttpRequestException failure) when (failure.HttpRequestError != HttpRequestError.ConnectionError)
        {
            return await Http.GetAsync(new UriBuilder(address) { Scheme = Uri.UriSchemeHttps }.Uri, token).ConfigureAwait(false);
        }
    }

    /// <summary>Returns why a silo is not ready, or null if it is.</summary>
    private static async Task<string?> FindProblemAsync(EndpointReference silo, CancellationToken token)
    {
        if (!silo.IsAllocated)
            return $"Silo {silo.Resource.Name} has not started.";
        try
        {
            using HttpResponseMessage response = await GetAsync(new Uri(silo.Url + ReadyPath), token).ConfigureAwait(false);
            return response.IsSuccessStatusCode ? null : $"Silo {silo.Resource.Name} is not ready (HTTP {(int)response.StatusCode}).";
        }
        catch (Exception failure) when (failure is HttpRequestException or OperationCanceledException)
        {
            return $"Silo {silo.Resource.Name} does not respond: {failure.Message}";
        }
    }
}
