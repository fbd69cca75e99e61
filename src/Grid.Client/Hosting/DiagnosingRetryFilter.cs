using Microsoft.Extensions.DependencyInjection;

namespace Grid.Client.Hosting;

/// <summary>
/// Wraps the default connection retry filter of an application's Orleans client, and fails immediately on errors that retrying cannot fix,
/// such as a gateway of another cluster. A custom filter is left unchanged.
/// </summary>
internal sealed class DiagnosingRetryFilter(IClientConnectionRetryFilter otherwise, ClusterQuery query) : IClientConnectionRetryFilter
{
    /// <summary>Wraps the registered filter if it is the Orleans default.</summary>
    public static void AddTo(IServiceCollection services)
    {
        for (int i = services.Count - 1; i >= 0; i--)
        {
            ServiceDescriptor registered = services[i];
            if (registered.ServiceType != typeof(IClientConnectionRetryFilter) || registered.IsKeyedService)
                continue;
            if (registered.ImplementationType is { } type && type.Assembly == typeof(IClientConnectionRetryFilter).Assembly)
                services[i] = ServiceDescriptor.Singleton<IClientConnectionRetryFilter>(provider => Around(type, provider));
            return;
        }
    }

    public async Task<bool> ShouldRetryConnectionAttempt(Exception exception, CancellationToken cancellationToken)
    {
        if (await query.ExplainAsync(exception, cancellationToken).ConfigureAwait(false) is { } reason)
            throw reason;
        bool retries = await otherwise.ShouldRetryConnectionAttempt(exception, cancellationToken).ConfigureAwait(false);
        return retries || query.CertificateProblem is not { } problem
            ? retries
            : throw new GridUnavailableException($"Cannot connect to the cluster: {problem}.", exception);
    }

    private static DiagnosingRetryFilter Around(Type type, IServiceProvider provider) =>
        new((IClientConnectionRetryFilter)ActivatorUtilities.CreateInstance(provider, type), new ClusterQuery(provider));
}
