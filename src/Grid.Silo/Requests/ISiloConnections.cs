using Grid.Transport.Connections;

namespace Grid.Silo.Requests;

/// <summary>The direct connections to other silos, used to forward requests.</summary>
internal interface ISiloConnections
{
    /// <summary>Returns the connection to a silo, or null if there is none.</summary>
    /// <param name="silo">The silo.</param>
    /// <param name="shard">A shard of the connection's lane, such as the one with the lane's own number.</param>
    RequestConnection? Find(string silo, int shard = 0);

    /// <summary>Starts connecting to a silo that is known to accept connections. The task completes after the first attempt.</summary>
    Task Want(string silo);
}
