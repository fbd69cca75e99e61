using Grid.Client.Security;
using Grid.Client.Topics;
using Grid.Node.Settings;
using Grid.Resp.Hosting;
using Grid.Security;
using Grid.Security.Users;
using Grid.Silo.Topics;

namespace Grid.Silo.Features;

/// <summary>Provides the silo's settings, users and topics to Redis connections and Lua scripts.</summary>
internal sealed class RespHost(GridSettings settings, Callers callers, AuditLog audit, TopicHub topics, TimeProvider time) : IRespHost
{
    public IRespSettings Settings => settings.Current;

    public UserTable Users => callers.Users;

    public IAuditLog Audit => audit;

    public IClusterTopics Topics => topics;

    public ITopicBus CreateLocalTopics() => new TopicHub(network: null, time);
}
