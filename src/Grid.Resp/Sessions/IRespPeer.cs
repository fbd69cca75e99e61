using System.Net;

namespace Grid.Resp.Sessions;

/// <summary>The transport of a <see cref="RespSession"/>. Its members can be called on any thread and must not block.</summary>
internal interface IRespPeer
{
    EndPoint? RemoteEndPoint { get; }

    EndPoint? LocalEndPoint { get; }

    /// <summary>Schedules the writing of the session's output. It must not call the session before it returns.</summary>
    void OnOutput();

    /// <summary>Closes the connection, which leads to <see cref="RespSession.Dispose"/> later.</summary>
    /// <param name="violation">The reason for the audit log, or null for a normal end.</param>
    void Close(string? violation);

    /// <summary>Verifies credentials and registers the connection for their user.</summary>
    /// <param name="name">The user name, or null if the client sent only a password or a token.</param>
    /// <param name="secret">The password or token.</param>
    /// <returns>The user name.</returns>
    /// <exception cref="Grid.Commands.Transactions.CommandException">The login was rejected.</exception>
    Task<string> LogInAsync(string? name, string secret);
}
