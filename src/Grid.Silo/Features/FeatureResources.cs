using System.Runtime.CompilerServices;
using Grid.Client;
using Grid.Client.Security;
using Grid.Silo.Keyspaces;
using Grid.Silo.Resources;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;

namespace Grid.Silo.Features;

/// <summary>Reads the state of the Redis ports and the certificates of links.</summary>
internal sealed class FeatureResources(IServiceProvider silo, GridSettings settings, IOptions<GridSecurityOptions> security)
    : IFeatureResources
{
    private volatile bool _isRespListening;

    public string? RespObstacle =>
        settings.Current.RespPort == 0 ? null
        : !_isRespListening ? "the Redis port is not listening"
        : !silo.GetRequiredService<KeyspaceSharding>().Configured.IsCompleted ? "the Redis port is waiting for its keyspaces' routing"
        : null;

    public int RespConnections => _isRespListening ? CountRespConnections() : 0;

    public void SetRespListening(bool isListening) => _isRespListening = isListening;

    public CertificateLifetime[] ReadLinkCertificates() =>
        silo.GetRequiredService<ClusterKeyspaces>().State.Links is { Count: > 0 } ? ReadFromLinks() : [];

    [MethodImpl(MethodImplOptions.NoInlining)]
    private int CountRespConnections() => OptionalFeatures.Resp(silo).ConnectionCount;

    [MethodImpl(MethodImplOptions.NoInlining)]
    private CertificateLifetime[] ReadFromLinks() => OptionalFeatures.Links(silo).ReadCertificates(security.Value.CredentialsDirectory);
}
