using System.Data.Common;
using System.Net.Sockets;
using Grid.Server.Configuration;
using Grid.Server.Stores;
using Microsoft.AspNetCore.Connections;
using Microsoft.Extensions.Options;
using StackExchange.Redis;

namespace Grid.Server.Serving;

/// <summary>Turns whatever keeps a silo from starting into a message and an exit code.</summary>
internal static class StartupFailure
{
    /// <summary>The smallest heap with which a silo starts its shards. With less, it fails on threads where nothing can report the cause.</summary>
    internal const long MinHeapBytes = 96 << 20;

    private const string MoreMemory = "Raise the container's memory limit, of which .NET uses 75%, or DOTNET_GCHeapHardLimit.";

    /// <summary>Checks the memory that is available to .NET.</summary>
    /// <exception cref="CommandException">It is too little.</exception>
    public static void CheckMemory(long availableBytes)
    {
        if (availableBytes < MinHeapBytes)
            throw new CommandException(ExitCode.Failed,
                $"the silo cannot start: it needs at least {MinHeapBytes >> 20} MiB of memory and has {availableBytes >> 20} MiB. {MoreMemory}");
    }

    /// <summary>Describes an exception from building or starting the host.</summary>
    public static CommandException Explain(Exception failure, ServerSettings settings) => (failure, Root(failure)) switch
    {
        (OptionsValidationException invalid, _) => ServerSettings.Wrong(invalid.Failures),
        (OrleansConfigurationException wrong, _) => ServerSettings.Wrong([wrong.Message]),
        (_, AddressInUseException or SocketException { SocketErrorCode: SocketError.AddressAlreadyInUse }) => Failed(
            $"a port of {settings.Address} is in use: {settings.Silo.SiloPort} (--silo-port), {settings.Silo.GatewayPort} " +
            $"(--gateway-port) or {settings.Silo.HttpPort} (--http-port).", failure),
        (_, RedisException or DbException) => Failed(
            $"the silo cannot join: {StoreName(settings.Clustering)} (Clustering:ConnectionString) failed: " +
            $"{RedisStore.Reason(Root(failure))}. Run 'grid doctor' to diagnose the store.", failure),
        (_, OutOfMemoryException) => Failed(
            $"the silo cannot start: {GC.GetGCMemoryInfo().TotalAvailableMemoryBytes >> 20} MiB of memory is too little for it and its " +
            $"data. {MoreMemory}", failure),
        _ => Failed(
            $"the silo cannot start: {failure.Message.ReplaceLineEndings(" ").TrimEnd('.', ' ')}. For details, add " +
            "--Logging:LogLevel:Grid.Server=Debug.", failure),
    };

    private static CommandException Failed(string message, Exception failure) => new(ExitCode.Failed, message, failure);

    private static string StoreName(ClusteringSettings clustering) => clustering.Provider == ClusteringProvider.Redis
        ? $"Redis at {RedisStore.Servers(clustering.ConnectionString)}"
        : $"PostgreSQL at {PostgreSqlStore.Server(clustering.ConnectionString)}";

    private static Exception Root(Exception failure) => failure.InnerException is { } inner ? Root(inner) : failure;
}
