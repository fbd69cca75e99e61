using System.Net;
using Grid.Client;

namespace Grid.Silo.Hosting;

/// <summary>The settings with which a silo would run, including those in code. A null part is not checked.</summary>
internal sealed record AppliedSettings(GridOptions Grid)
{
    public GridSecurityOptions? Security { get; init; }

    public string? Zone { get; init; }

    public IPAddress? Address { get; init; }

    /// <summary>Whether the application adds its own middleware to connections, which can be its TLS.</summary>
    public bool HasConnectionMiddleware { get; init; }

    /// <summary>Returns whether the metadata is only in memory, although the host has another grain storage with the given name.</summary>
    public Func<string, bool> BypassesStorage { get; init; } = static _ => false;

    /// <summary>Whether connections are in plaintext without the operator's consent.</summary>
    public bool LacksEncryption => Security is { HasCertificate: false, AllowInsecure: false } && !HasConnectionMiddleware;
}
