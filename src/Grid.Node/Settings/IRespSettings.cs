using Grid.Storage;

namespace Grid.Node.Settings;

/// <summary>The settings of the silo that connections and scripts read. <c>GridOptions</c> documents them.</summary>
internal interface IRespSettings
{
    /// <summary>The keyspace of each database.</summary>
    string[] RespKeyspaces { get; }

    string RespDatabases { get; }

    int RespPort { get; }

    bool RespPersistedWrites { get; }

    bool RespOrderedWrites { get; }

    string RespKeyspaceEvents { get; }

    string RespSentinelName { get; }

    bool RespSentinelReplicas { get; }

    int MaxRespConnections { get; }

    int ClientRequestsMax { get; }

    long ClientBytesMax { get; }

    int MaxScriptMs { get; }

    long MaxScriptBytes { get; }

    /// <summary>The memory limit of the silo, or 0 if there is none.</summary>
    long MemoryBytesMax { get; }

    string DataDirectory { get; }

    EvictionPolicy EvictionOf(string keyspace);
}
