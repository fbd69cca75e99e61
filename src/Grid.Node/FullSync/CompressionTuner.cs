namespace Grid.Node.FullSync;

/// <summary>Decides whether a silo's LZ4 snapshots are compressed or stored: they are stored while the link is faster than the encoder.</summary>
/// <remarks>
/// <para>
/// The tuner measures all snapshots together, in short samples. It compares the average throughput with compression against the highest
/// recent rate on the wire. A busy CPU can make one sample five times slower than the next, but it cannot make the link look faster than
/// it is, so the highest rate is a reliable lower bound.
/// </para>
/// <para>
/// An occasional trial in the other mode keeps both figures current. Trials become rarer while they confirm the mode. There are none while
/// the encoder is mostly idle, because it cannot be the bottleneck then.
/// </para>
/// <para>Thread-safe.</para>
/// </remarks>
internal sealed class CompressionTuner(TimeProvider time)
{
    // A sample spans several chunks of every snapshot, because they are encoded in bursts. The first one is compressed, so a small sync
    // always is.
    private const long SampleWireBytes = 4 << 20;
    private const long SampleRawBytes = 16 << 20;

    /// <summary>The link must be this much faster than the encoder, because storing costs bandwidth.</summary>
    private const double RequiredGain = 1.1;

    /// <summary>The share of one CPU below which the encoder counts as idle.</summary>
    private const double IdleEncoderShare = 0.3;

    // The number of samples between trials.
    private const int HoldAfterSwitch = 2;
    private const int HoldFactor = 4;
    private const int MaxHold = 64;

    private static readonly TimeSpan SampleTime = TimeSpan.FromMilliseconds(30);
    private static readonly TimeSpan LinkRateHalfLife = TimeSpan.FromSeconds(2);

    /// <summary>After a pause this long, the next sync might use another link, so the tuner starts over.</summary>
    private static readonly TimeSpan ForgetAfter = TimeSpan.FromSeconds(1);

    private readonly Lock _lock = new();
    private bool _prefersCompression;
    private bool _isTrial;
    private int _hold;
    private int _samplesHeld;

    // In bytes per second.
    private double _linkRate;
    private double _compressedRate;

    private long? _lastAt;
    private long _sampleBegan;
    private long _rawBytes;
    private long _wireBytes;
    private TimeSpan _encoding;

    private bool IsCompressing => _prefersCompression != _isTrial;

    /// <summary>Returns whether to compress the next slice of a snapshot.</summary>
    /// <param name="isWithinHost">Whether all members are on this host. There is then no link to measure, and the encoder would take CPU
    /// time from them, so only the first sample is compressed.</param>
    public bool ShouldCompress(bool isWithinHost = false)
    {
        lock (_lock)
        {
            long now = time.GetTimestamp();
            if (_lastAt is not { } last || time.GetElapsedTime(last, now) >= ForgetAfter)
            {
                (_prefersCompression, _isTrial, _hold, _samplesHeld, _linkRate, _compressedRate) = (true, false, 1, 0, 0, 0);
                BeginSample(now);
            }

            _lastAt = now;
            return isWithinHost ? _compressedRate == 0 : IsCompressing;
        }
    }

    /// <summary>Records a slice. Senders encode only as fast as their members receive, so this measures the whole sync.</summary>
    /// <param name="rawBytes">The uncompressed size of the slice.</param>
    /// <param name="wireBytes">The size of the encoder's output.</param>
    /// <param name="encoding">The time that the encoder took.</param>
    public void OnEncoded(long rawBytes, long wireBytes, TimeSpan encoding)
    {
        lock (_lock)
        {
            _rawBytes += rawBytes;
            _wireBytes += wireBytes;
            _encoding += encoding;
            long now = time.GetTimestamp();
            TimeSpan elapsed = time.GetElapsedTime(_sampleBegan, now);
            if (elapsed < SampleTime || (_wireBytes < SampleWireBytes && _rawBytes < SampleRawBytes))
                return;
            Measure(elapsed);
            Decide(isEncoderIdle: _encoding / elapsed < IdleEncoderShare);
            BeginSample(now);
        }
    }

    private void Measure(TimeSpan elapsed)
    {
        _linkRate = Math.Max(_wireBytes / elapsed.TotalSeconds, _linkRate * Math.Pow(0.5, elapsed / LinkRateHalfLife));
        if (!IsCompressing)
            return;
        double rate = _rawBytes / elapsed.TotalSeconds;
        _compressedRate = _isTrial || _compressedRate == 0 ? rate : ((3 * _compressedRate) + rate) / 4;
    }

    private void Decide(bool isEncoderIdle)
    {
        bool compressionWins = _linkRate < _compressedRate * RequiredGain;
        if (compressionWins != _prefersCompression)
            (_prefersCompression, _isTrial, _hold, _samplesHeld) = (compressionWins, false, HoldAfterSwitch, 0);
        else if (_isTrial)
            (_isTrial, _hold, _samplesHeld) = (false, Math.Min(_hold * HoldFactor, MaxHold), 0);
        else
            _isTrial = ++_samplesHeld >= _hold && !(_prefersCompression && isEncoderIdle);
    }

    private void BeginSample(long now) => (_sampleBegan, _rawBytes, _wireBytes, _encoding) = (now, 0, 0, TimeSpan.Zero);
}
