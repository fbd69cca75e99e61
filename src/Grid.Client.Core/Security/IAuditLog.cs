using System.Net;

namespace Grid.Client.Security;

/// <summary>The audit events that connections and scripts report. Implementations are thread-safe.</summary>
internal interface IAuditLog
{
    /// <summary>The user name for code in a silo's own process.</summary>
    const string SiloUser = "(silo)";

    /// <summary>Returns the text for <see cref="Destroys"/> that describes the clearing of a keyspace.</summary>
    static string DescribeClear(string keyspace) => $"clear keyspace '{keyspace}'";

    /// <summary>Logs a connection that was rejected or closed.</summary>
    void Refused(string user, EndPoint? from, string why);

    /// <summary>Logs an action for which the user lacks a permission.</summary>
    void Denied(string user, string what);

    /// <summary>Logs an administrative action.</summary>
    void Administers(string user, string what);

    /// <summary>Records a request to remove or replace data in bulk, or to change the rules that protect data.</summary>
    /// <param name="user">The user, or an empty string if the cluster has none.</param>
    /// <param name="from">The client's address, if it is known.</param>
    /// <param name="what">The operation, starting with a verb. It must contain no key or value.</param>
    void Destroys(string user, EndPoint? from, string what);

    /// <summary>Logs an export of the data.</summary>
    void Exports(string user, string what);
}
