using System.Globalization;
using System.Net;
using System.Text;

namespace Grid.Server.Serving;

/// <summary>The summary that a silo prints when it is ready.</summary>
internal sealed record Banner
{
    public required string Silo { get; init; }

    public required string Cluster { get; init; }

    public required int Shards { get; init; }

    /// <summary>The number of active silos, including this one.</summary>
    public required int Silos { get; init; }

    /// <summary>The desired number of copies of each shard, including the primary.</summary>
    public required int Copies { get; init; }

    /// <summary>The time since the process started.</summary>
    public required TimeSpan ReadyAfter { get; init; }

    /// <summary>The gateway endpoint.</summary>
    public required IPEndPoint Clients { get; init; }

    /// <summary>The endpoint for Redis clients, or null if it is disabled.</summary>
    public IPEndPoint? Redis { get; init; }

    /// <summary>The endpoint of the admin page, or null if it is disabled.</summary>
    public required IPEndPoint? AdminPage { get; init; }

    /// <summary>Whether the admin page uses HTTPS.</summary>
    public bool Encrypted { get; init; }

    /// <summary>The external metadata store and its servers, or null if there is none.</summary>
    public required string? Store { get; init; }

    /// <summary>The data directory, or null if data is kept only in memory.</summary>
    public required string? Folder { get; init; }

    /// <summary>The configuration file, or null if there is none.</summary>
    public required string? Settings { get; init; }

    /// <summary>A sample command that the user can copy.</summary>
    public required string Command { get; init; }

    /// <summary>The most important warning, or null if there is none.</summary>
    public required string? Warning { get; init; }

    public override string ToString()
    {
        StringBuilder text = new();
        text.AppendLine(CultureInfo.InvariantCulture, $"{Silo} is up: cluster '{Cluster}' is ready with {Shards} shards on {Silos} silo{(Silos == 1 ? "" : "s")}, after {ReadyAfter.TotalSeconds:0.0} s.");
        Add(text, "Clients", Clients.ToString());
        if (Redis is not null)
            Add(text, "Redis", Redis.ToString());
        Add(text, "Admin page", AdminPage is null ? "disabled; enable it with --http-port 8080" :
            $"{(Encrypted ? "https" : "http")}://{AdminPage}/");
        Add(text, "Data",
            $"in memory on " +
            $"{(Silos == 1 ? "this silo" : $"{Math.Min(Silos, Copies)} of the silos per shard")}{(Folder is null ? "" : $", and on disk in {Folder}")}{(Store is null ? "" : $"; shard records in {Store}")}");
        Add(text, "Settings", Settings ?? "defaults (no silo.json found)");
        Add(text, "Try", Command);
        if (Warning is not null)
            Add(text, "Warning", Warning);
        return text.ToString();
    }

    private static void Add(StringBuilder text, string name, string value) => text.AppendLine(CultureInfo.InvariantCulture, $"  {name,-10}  {value}");
}
