using Grid.Streams.Items;

namespace Grid.Streams.Queues;

/// <content>Cursors of direct routes, which have several deliveries in flight and acknowledge them separately.</content>
internal abstract partial class StreamQueue
{
    /// <summary>Advances a cursor over the next delivery without acknowledging the previous ones.</summary>
    /// <param name="cursor">The cursor.</param>
    /// <param name="batch">The delivery, which the caller must end, or null if its items were lost.</param>
    /// <param name="end">The position to pass to <see cref="Acknowledge"/>.</param>
    /// <returns>False if there is nothing to deliver.</returns>
    public bool TryTakeAhead(StreamCursor cursor, out StreamBatch? batch, out long end)
    {
        lock (Gate)
        {
            cursor.IsIdle = false;
            bool hasItems = _cursors.Contains(cursor) && cursor.Position < _base + Count;
            batch = hasItems ? Collect(cursor, (int)(cursor.Position - _base)) : null;
            end = cursor.Position;
            return hasItems;
        }
    }

    /// <summary>Acknowledges the items before a position, unless they were dropped or the cursor is closed.</summary>
    public void Acknowledge(StreamCursor cursor, long end)
    {
        lock (Gate)
        {
            if (end <= cursor.Held || !_cursors.Contains(cursor))
                return;
            cursor.Held = end;
            _usedAt = _progressAt = Setting.Time.GetTimestamp();
            Trim();
        }
    }

    /// <summary>Closes a cursor, and signals the agent to deliver its unacknowledged items.</summary>
    public void HandToAgent(StreamCursor cursor)
    {
        lock (Gate)
        {
            Close(cursor);
            _isRung = false;
            if (Count > 0)
                RingWhenIdle();
        }
    }
}
