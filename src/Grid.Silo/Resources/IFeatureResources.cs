using Grid.Client.Security;

namespace Grid.Silo.Resources;

/// <summary>The resources of the optional features. Implementations are thread-safe, and load no feature that is off.</summary>
internal interface IFeatureResources
{
    /// <summary>The reason why the configured Redis ports do not serve clients, or null.</summary>
    string? RespObstacle { get; }

    int RespConnections { get; }

    CertificateLifetime[] ReadLinkCertificates();
}
