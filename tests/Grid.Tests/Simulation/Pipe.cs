using Grid.Formats.Buffers;

namespace Grid.Tests.Simulation;

/// <summary>
/// An ordered stream from a primary to a replica, with backpressure and one item in flight at a time. Fault injection can drop, corrupt or
/// duplicate an item.
/// </summary>
internal sealed class Pipe(World world, SimPrimary sender, int shard, string target, bool isSnapshot)
{
    private const long TimeoutUs = 700_000;

    private readonly Queue<(PooledBuffer Item, long Attach, Action? Taken, long SentAtUs)> _queue = new();
    private TaskCompletionSource? _drained;
    private long _run;
    private bool _pumping;
    private long _headSinceUs;

    public void Send(PooledBuffer item, long attach, Action? taken = null)
    {
        _queue.Enqueue((item, attach, taken, world.NowUs));
        if (!_pumping)
            Pump();
    }

    /// <summary>Completes, on the sender's silo, after the queued items have been delivered. It never completes if they are dropped.</summary>
    public Task DrainAsync() => _queue.Count == 0 ? Task.CompletedTask : (_drained ??= new TaskCompletionSource()).Task;

    public void Clear()
    {
        _drained = null;
        _run++;
        _pumping = false;
        bool tooLate = world.Chaos && world.Random.Chance(world.Plan.ItemsLeftOver);
        while (_queue.TryDequeue(out (PooledBuffer Item, long, Action?, long) left))
        {
            if (tooLate)
                ComeLate(left.Item.Span.ToArray());
            left.Item.Release();
        }
    }

    /// <summary>Delivers an item that the stream had already accepted, although its link has ended.</summary>
    private void ComeLate(byte[] item)
    {
        if (world.Find(target) is { } silo)
            world.After(world.Random.Below(150_000), silo, () =>
            {
                Note("an item came too late");
                silo.Slot(shard).OnItem(item, isSnapshot);
            });
    }

    private void Pump()
    {
        _pumping = _queue.Count > 0;
        if (!_pumping)
        {
            if (_drained is { } drained)
                world.After(world.CallDelayUs(sender.Silo) / 2, sender.Silo, drained.SetResult);
            _drained = null;
            return;
        }

        _headSinceUs = world.NowUs;
        SimSilo? to = world.Find(target);
        Try(world.DistantLink?.ArrivalUs(to, _queue.Peek().Item.Length, world.NowUs - _queue.Peek().SentAtUs)
            ?? ((world.CallDelayUs(to) / 2) + world.Plan.StreamDelayUs));
    }

    private void Try(long delayUs)
    {
        long run = _run;
        world.After(delayUs, null, () =>
        {
            if (run == _run)
                Deliver();
        });
    }

    private void Deliver()
    {
        SimSilo? silo = world.Find(target);
        if (silo is null || !silo.Up || silo.FrozenUntilUs > world.NowUs || !world.Reaches(sender.Silo, silo) || !world.Reaches(silo, sender.Silo))
        {
            // The item may arrive without the sender learning of it, and is then sent again.
            if (silo is { Up: true } && silo.FrozenUntilUs <= world.NowUs && world.Reaches(sender.Silo, silo) && world.Random.Chance(0.3))
                HandUnheard(silo);
            if (world.NowUs - _headSinceUs < TimeoutUs)
                Try(20_000);
            else
                Fail();
            return;
        }

        Slot slot = silo.Slot(shard);
        (PooledBuffer item, _, Action? taken, _) = _queue.Dequeue();
        Hand(slot, item.Span);
        item.Release();
        long run = _run;
        world.After(world.Random.Below(300), sender.Silo, () =>
        {
            if (run == _run)
                taken?.Invoke();
        });
        Pump();
    }

    private void HandUnheard(SimSilo silo)
    {
        Note("an item that comes again");
        Hand(silo.Slot(shard), _queue.Peek().Item.Span);
    }

    private void Note(string cause) => world.Oracles[shard].NoteCause(target, cause);

    private void Hand(Slot slot, ReadOnlySpan<byte> item)
    {
        if (!world.Chaos)
        {
            slot.OnItem(item, isSnapshot);
            return;
        }

        if (world.Random.Chance(world.Plan.ItemLost))
        {
            Note("an item lost");
            return;
        }

        if (world.Random.Chance(world.Plan.ItemCorruption))
        {
            Note("an item corrupted");
            byte[] corrupt = item.ToArray();
            corrupt[world.Random.Below(corrupt.Length)] ^= (byte)(1 << world.Random.Below(8));
            slot.OnItem(corrupt.AsSpan(0, world.Random.Chance(0.3) ? world.Random.Below(corrupt.Length) : corrupt.Length), isSnapshot);
            return;
        }

        slot.OnItem(item, isSnapshot);
        if (!world.Random.Chance(world.Plan.ItemRepeated))
            return;
        byte[] again = item.ToArray();
        world.After(world.Random.Below(200_000), slot.Silo, () =>
        {
            Note("an item came again");
            slot.OnItem(again, isSnapshot);
        });
    }

    private void Fail()
    {
        long attach = _queue.Peek().Attach;
        Clear();
        Note("the stream failed");
        world.After(1, sender.Silo, () =>
        {
            if (isSnapshot)
                sender.MemberFailed(target, attach, "the stream failed");
            else
                sender.LinkFailed(target, attach, "the stream failed");
        });
    }
}
