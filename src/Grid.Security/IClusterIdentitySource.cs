using Grid.Client.Security;

namespace Grid.Security;

/// <summary>Provides the identity of this silo's cluster. Thread-safe.</summary>
internal interface IClusterIdentitySource
{
    /// <summary>Returns the parts that the silo knows now.</summary>
    ClusterIdentity GetIdentity();
}
