using Grid.Client.Security;
using Grid.Client.Topics;
using Grid.Node.Settings;
using Grid.Security.Users;

namespace Grid.Resp.Hosting;

/// <summary>The services of the silo that connections and scripts use. Implementations are thread-safe.</summary>
internal interface IRespHost
{
    /// <summary>The current settings.</summary>
    IRespSettings Settings { get; }

    /// <summary>The current users.</summary>
    UserTable Users { get; }

    IAuditLog Audit { get; }

    IClusterTopics Topics { get; }

    /// <summary>Creates a bus whose messages stay on this silo. The caller disposes it.</summary>
    ITopicBus CreateLocalTopics();
}
