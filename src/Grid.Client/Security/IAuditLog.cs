using System.Net;

namespace Grid.Client.Security;

/// <summary>The audit events that connections and scripts report. Implementations are thread-safe.</summary>
internal interface IAuditLog
{
    /// <summary>Logs a connection that was rejected or closed.</summary>
    void Refused(string user, EndPoint? from, string why);

    /// <summary>Logs an action for which the user lacks a permission.</summary>
    void Denied(string user, string what);

    /// <summary>Logs an administrative action.</summary>
    void Administers(string user, string what);

    /// <summary>Logs an export of the data.</summary>
    void Exports(string user, string what);
}
