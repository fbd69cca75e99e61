using Grid.Replication.Recovery;

namespace Grid.Tests.Simulation.Network;

/// <summary>Runs the product's <see cref="ContactCheck"/> on each member, and reports to each <see cref="ExitWitness"/>.</summary>
internal sealed class PodReports(PodWorld world)
{
    private const int ReplicaTimeoutMs = 3000;

    /// <summary>A sidecar closes the receiver's end of a connection that has been silent for this long.</summary>
    private const int ProxyTimeoutMs = 10_000;

    private readonly Dictionary<(Pod From, Pod To), Link> _links = [];

    private PodNetwork Network => world.Network;

    public void Step()
    {
        foreach (Pod pod in Network.Pods.Where(static pod => pod.Cluster is not null))
        {
            foreach (Pod other in pod.Members.Where(other => other != pod && other.IsActive))
                _links.TryAdd((pod, other), new Link());
        }

        foreach (((Pod from, Pod to), Link link) in _links)
        {
            if (!Network.IsRunning(to))
            {
                _links.Remove((from, to));
                continue;
            }

            if (Network.IsRunning(from))
                Report(from, to, link);
            if (link.IsOpen)
                Carry(from, to, link);
        }
    }

    private void Report(Pod from, Pod to, Link link)
    {
        bool isWorking = from.Members.Contains(to) && !from.Suspensions.Contains(to.Name);
        bool isInContact = link.Check.Update(isWorking, from.Silence.SilenceMs(to.Name, world.NowMs), isSuspect: false, world.NowMs);
        if (!link.IsOpen && isInContact && Network.Reaches(from, to))
        {
            link.IsOpen = true;
            link.IsClosing = false;
            link.Unsent.Clear();
        }

        if (!link.IsOpen || link.IsClosing)
            return;
        link.Unsent.Add(isInContact);
        link.IsClosing = !isInContact;
    }

    /// <summary>A machine delivers the bytes and the close of a process that has exited when the partition ends.</summary>
    private void Carry(Pod from, Pod to, Link link)
    {
        if (Network.Routes(to, from.Address))
        {
            link.Unsent.ForEach(isInContact => to.Witness.OnReport(from.Voter.Id, isInContact, world.NowMs));
            link.Unsent.Clear();
            link.DeliveredAtMs = world.NowMs;
            if (link.IsClosing || !Network.IsRunning(from))
                Close();
        }
        else if (Network.Obstruction == Obstruction.Proxied && world.NowMs - link.DeliveredAtMs >= ProxyTimeoutMs)
        {
            Close();
        }
        else if (Network.Obstruction == Obstruction.Rejected && world.Random.Chance(0.2))
        {
            // The policy has reset the connection.
            link.IsOpen = false;
        }

        void Close()
        {
            to.Witness.OnClosed(from.Voter.Id, world.NowMs);
            link.IsOpen = false;
        }
    }

    private sealed class Link
    {
        public ContactCheck Check { get; } = new(ReplicaTimeoutMs);

        public List<bool> Unsent { get; } = [];

        public bool IsOpen { get; set; }

        /// <summary>Whether the sender has closed it.</summary>
        public bool IsClosing { get; set; }

        public long DeliveredAtMs { get; set; }
    }
}
